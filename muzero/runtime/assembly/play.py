"""Builds the search for moves with a time from a run's config."""

import math

from mcts import LeafSettings, SearchSettings
from muzero.config.environments import OpenSpielConfig
from muzero.config.schema import Config
from muzero.envs.base import EnvSpec
from muzero.evaluation.play_search import PlaySearch
from muzero.inference.local import LocalModel
from muzero.inference.rules import NetworkRulesModel, SearchModel
from muzero.network.base import ILLEGAL_PENALTY
from muzero.runtime.assembly.lookahead import deepens
from muzero.runtime.assembly.wins import has_chance, pays_only_at_end, with_wins

DEFAULT_LEAVES = 16
EXPLORATION = 0.625
"""PUCT's c1, for values that are normalized to [0, 1]."""
PRIOR_TEMPERATURE = 1.4
"""Policies that were trained on a few Gumbel simulations are too sharp for a long search."""
FIRST_PLAY_REDUCTION = 0.1
"""KataGo's value, for a range of 1."""
BACKUP_SHARPNESS = 6.0
"""For values from -1 to 1. A move that is 0.12 worse than the best counts half."""


def play_leaves(config: Config, spec: EnvSpec, num_chance_outcomes: int) -> int:
    """Resolves `evaluation.play_leaves`.

    Raises:
        ValueError: It is above 0, and the game or the search of this run does not support it.
    """
    count = config.evaluation.play_leaves
    reason = _why_unsupported(config, spec, has_chance_nodes=num_chance_outcomes > 0)
    if count is None:
        return 0 if reason or deepens(config, spec) else DEFAULT_LEAVES
    if count and reason:
        raise ValueError(
            f"evaluation.play_leaves={count} is not supported, because {reason}; set it to 0"
        )
    return count


def deepens_until_due(config: Config, spec: EnvSpec, num_chance_outcomes: int) -> bool:
    """Returns whether the search of every move continues for as long as a move's time lasts."""
    has_codes = config.search.dynamics == "learned" and num_chance_outcomes > 0  # those need a tree
    return config.evaluation.play_leaves is None and deepens(config, spec) and not has_codes


def play_search(config: Config, spec: EnvSpec, model: SearchModel, num_leaves: int) -> PlaySearch:
    """Returns a search with the weights of `model`, whose batch has room for `num_leaves`."""
    assert isinstance(model, LocalModel | NetworkRulesModel)
    furthest = max(map(abs, spec.return_bounds or [math.inf]))
    is_bounded = 0.0 < furthest < math.inf
    reach = furthest if is_bounded else 1.0
    settings = SearchSettings(
        kind="puct",
        normalization="bounds" if is_bounded else "tree",
        value_min=-reach,
        value_max=reach,
        pb_c_init=EXPLORATION,
        first_play_urgency="parent",
    )
    has_rules = isinstance(model, NetworkRulesModel)
    leaves = LeafSettings(
        num_leaves=num_leaves,
        proves=has_rules and not has_chance(config),
        winning_return=furthest if is_bounded and _bounds_every_position(config) else math.inf,
        prior_temperature=PRIOR_TEMPERATURE,
        backup_sharpness=BACKUP_SHARPNESS / reach,
        first_play_reduction=FIRST_PLAY_REDUCTION,
        # A learned model's results for illegal moves are arbitrary, and often look like wins.
        max_logit_gap=math.inf if has_rules else ILLEGAL_PENALTY / 2,
    )
    return PlaySearch(model, with_wins(settings, config, spec), leaves, spec.num_actions)


def _why_unsupported(config: Config, spec: EnvSpec, *, has_chance_nodes: bool) -> str | None:
    """Returns what rules out `evaluation.play_leaves`, if anything does."""
    reasons = {
        "the game does not have two players who take turns": spec.num_players != 2,
        "the game has chance": has_chance_nodes,
        "the search samples its actions": spec.actions.num_samples > 0,
        "search.max_depth limits the search": config.search.max_depth is not None,
        "search.revisit_cost is set": bool(config.search.revisit_cost),
        "evaluation.noise is set": config.evaluation.noise_for(spec.num_players) > 0.0,
    }
    return next((reason for reason, applies in reasons.items() if applies), None)


def _bounds_every_position(config: Config) -> bool:
    """OpenSpiel bounds the return of a whole game; with points, the rest of one can exceed that."""
    return not isinstance(config.env, OpenSpielConfig) or pays_only_at_end(config)
