"""Decides where a run's searches value every legal move, and builds that search."""

import math

from mcts import SearchSettings
from muzero.config.schema import Config
from muzero.envs.base import EnvSpec
from muzero.inference.deepening import Deepening
from muzero.inference.expanders import Expander, LearnedExpander, RulesExpander
from muzero.inference.local import LocalModel
from muzero.inference.lookahead import Lookahead
from muzero.inference.rules import NetworkRulesModel
from muzero.inference.stochastic import StochasticLocalModel
from muzero.runtime.assembly.wins import has_chance


def selfplay_lookahead(
    config: Config, spec: EnvSpec, model: object, settings: SearchSettings
) -> Lookahead | None:
    """Returns the search for self-play with `model`, or None if that uses a tree."""
    is_wanted = settings.max_depth == 1 and not config.selfplay.reuse_subtree
    return _lookahead(config, model, settings) if is_wanted and _suits(config, spec) else None


def deepens(config: Config, spec: EnvSpec) -> bool:
    """Returns whether evaluation and play value every legal move before they search deeper.

    They do if self-play does, and with the rules of a game with chance, where a tree of sampled
    outcomes needs many more simulations to be as strong as a search of one move.
    """
    if not _suits(config, spec):
        return False
    is_shallow = (config.selfplay.max_depth or config.search.max_depth) == 1
    return is_shallow or (config.search.dynamics == "rules" and has_chance(config))


def deepens_in_model(config: Config, spec: EnvSpec) -> bool:
    """Returns whether that search, with the learned model, plays on from predicted positions."""
    search = config.search
    has_one_move = has_chance(config) or 1 in (search.max_depth, search.max_learned_depth)
    return deepens(config, spec) and not has_one_move


def make_deepening(
    config: Config, spec: EnvSpec, model: object, settings: SearchSettings | None
) -> Deepening | None:
    """Returns the search of an agent with `model`, or None if that uses a tree or the policy."""
    if settings is None or not deepens(config, spec):
        return None
    if (lookahead := _lookahead(config, model, settings)) is None:
        return None
    return Deepening(lookahead, is_exact=isinstance(model, NetworkRulesModel))


def _suits(config: Config, spec: EnvSpec) -> bool:
    return (
        spec.num_players == 2
        and config.search.kind == "gumbel"
        and spec.actions.num_samples == 0
        and not getattr(config.env, "afterstates", False)
    )


def _lookahead(config: Config, model: object, settings: SearchSettings) -> Lookahead | None:
    """Returns None for a model that only serves a tree: a remote one, a pair, or chance codes."""
    is_random = has_chance(config)
    expander: Expander
    if isinstance(model, NetworkRulesModel):
        expander = RulesExpander(model, has_chance=is_random)
        return Lookahead(expander, settings, config.search.num_chance_samples if is_random else 1)
    if not isinstance(model, LocalModel) or isinstance(model, StochasticLocalModel):
        return None
    winning = (settings.winning_return or math.inf) * (1.0 - settings.win_tolerance)
    expander = LearnedExpander(model, has_chance=is_random, winning_reward=winning)
    return Lookahead(expander, settings, 1)
