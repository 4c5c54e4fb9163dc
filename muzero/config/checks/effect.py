"""Warnings about valid settings that have no effect or are probably mistakes."""

from collections.abc import Iterator, Sequence
from typing import Any

from muzero.config.algorithms import algorithm_of, unused_by_algorithm
from muzero.config.checks.facts import Facts
from muzero.config.checks.model import unused_by_model
from muzero.config.checks.single import default_of, value_of
from muzero.config.schema import Config
from muzero.config.store import config_groups

_PUCT_ONLY = (
    "search.pb_c_init",
    "search.pb_c_base",
    "search.first_play_urgency",
    "search.root_dirichlet_alpha",
    "search.root_exploration_fraction",
    "selfplay.temperatures",
    "selfplay.temperature_steps",
    "selfplay.temperature_drop_move",
)
_GUMBEL_ONLY = (
    "search.max_num_considered_actions",
    "search.gumbel_scale",
    "search.value_scale",
    "search.maxvisit_init",
    "search.use_mixed_value",
)
_PER_ONLY = (
    "replay.priority_exponent",
    "replay.importance_exponent",
    "replay.final_importance_exponent",
    "replay.initial_priority",
)
_REANALYZE_ONLY = (
    "reanalyze.max_target_age",
    "reanalyze.num_simulations",
    "reanalyze.positions",
    "reanalyze.max_share",
    "reanalyze.prior_weight",
)
_GATE_ONLY = tuple(
    f"gatekeeping.{name}" for name in ("games", "threshold", "num_simulations", "max_opening_moves")
)
_OPENINGS = (
    ("selfplay.opening_fraction", "selfplay.max_opening_moves"),
    ("selfplay.fork_fraction", "selfplay.max_fork_moves"),
)
_SEGMENTS = ("selfplay.segment_length", "targets.td_steps", "learner.num_unroll_steps")
_STEP_ONLY = ("learner.decay_steps", "learner.decay_rate")
_BOARD_ONLY = (
    "evaluation.opponents",
    "evaluation.exhaustive",
    "evaluation.max_opening_moves",
    "evaluation.min_distinct_games",
    "learner.unroll_fraction",
)


def warnings(config: Config, *, overrides: Sequence[str] | None = None, **known: Any) -> list[str]:
    """Returns a warning for each changed setting without effect, and for each likely mistake.

    Given the command's `overrides`, settings that a built-in recipe, a preset or a resumed run
    supplied are not reported as having no effect. The other keyword arguments are `Facts`.
    """
    facts = Facts(**known)
    idle = {
        name: f"{name}={value_of(config, name)} has no effect: {reason}"
        for names, reason in _unused(config, facts)
        for name in names
        if name not in algorithm_of(config).also_reads(config)
        and value_of(config, name) != default_of(config, name)
        and _is_from_user(config, overrides, name)
    }
    return [*idle.values(), *_likely_mistakes(config, facts, overrides)]


def task_warnings(config: Config, **known: Any) -> list[str]:
    """Returns the further warnings about explicit settings that follow from these `Facts`."""
    named = [name for name in config.explicit if "." in name]
    general = warnings(config, overrides=named)
    return [each for each in warnings(config, overrides=named, **known) if each not in general]


def _unused(config: Config, facts: Facts) -> Iterator[tuple[tuple[str, ...], str]]:
    """Yields the settings that this config does not use, with the reason."""
    search, learner, is_fleet = config.search, config.learner, config.runtime.kind == "ray"
    if search.kind == "gumbel":
        yield _PUCT_ONLY, "search.kind is gumbel, which explores with Gumbel noise"
    else:
        yield _GUMBEL_ONLY, f"search.kind is {search.kind}"
    if search.normalization != "bounds":
        yield (
            ("search.value_min", "search.value_max"),
            f"search.normalization is {search.normalization}",
        )
    if search.normalization in ("bounds", "none"):
        yield ("search.min_value_range",), f"search.normalization is {search.normalization}"
    if search.num_sampled_actions is None and config.env.kind != "gym":
        yield ("search.wide_sample_share",), "search.num_sampled_actions is null"
    if search.dynamics != "rules":
        yield ("search.num_chance_samples",), f"search.dynamics is {search.dynamics}"
    if config.runtime.device == "cpu":
        yield ("search.cuda_graph",), "runtime.device is cpu"
    elif search.backend == "torch":
        yield ("search.cuda_graph",), "search.backend is torch"
    yield from unused_by_algorithm(config)
    yield from unused_by_model(config)
    if getattr(config.env, "afterstates", False) and learner.num_unroll_steps > 1:
        yield ("learner.num_unroll_steps",), "env.afterstates is true, which trains on one step"
    if not config.replay.prioritized:
        yield _PER_ONLY, "replay.prioritized is false"
    if learner.schedule != "step":
        yield _STEP_ONLY, f"learner.schedule is {learner.schedule}"
    if learner.schedule != "cosine":
        yield ("learner.final_learning_rate_fraction",), f"learner.schedule is {learner.schedule}"
    if not (
        config.targets.bootstrap == "target_network"
        or config.reanalyze.searches_samples
        or learner.action_gradient_weight > 0
    ):
        yield (
            ("learner.target_network_interval",),
            f"targets.bootstrap is {config.targets.bootstrap}",
        )
    if learner.replicas == 1:
        yield ("learner.sync", "learner.max_gradient_lag"), "learner.replicas is 1"
    elif learner.sync != "async":
        yield ("learner.max_gradient_lag",), f"learner.sync is {learner.sync}"
    if learner.consistency_loss_weight == 0 and learner.contrastive_loss_weight == 0:
        yield (
            ("network.projection_size",),
            "learner.consistency_loss_weight and contrastive_loss_weight are 0",
        )
    if not getattr(config.env, "ownership", False):
        yield ("learner.ownership_loss_weight",), "env.ownership is not set"
    if config.reanalyze.fresh_fraction == 0:
        yield _REANALYZE_ONLY, "reanalyze.fresh_fraction is 0"
        if config.selfplay.epsilon == 0:
            reason = "without reanalyze or random actions, the data match the stored policies"
            yield ("targets.correction",), reason
    elif config.reanalyze.searches_samples:
        yield ("reanalyze.max_share",), "reanalyze.positions is sampled"
    elif is_fleet and not config.paces_reanalyze:
        yield (
            ("reanalyze.max_share",),
            "runtime.kind is ray, where the controller allocates the work",
        )
    if not config.reanalyze.searches_samples:
        yield ("reanalyze.prefetch", "reanalyze.max_lag"), "sampled batches are not reanalyzed"
    if config.targets.td_lambda == 1:
        yield ("targets.td_lambda_warmup",), "targets.td_lambda is 1"
    if config.targets.search_value_age is None:
        yield ("targets.search_value_start",), "targets.search_value_age is null"
    if config.gatekeeping.interval == 0:
        yield _GATE_ONLY, "gatekeeping.interval is 0"
        if is_fleet:
            yield (
                ("selfplay.weights_interval",),
                "runtime.kind is ray, whose workers take the newest weights with every lease "
                "(runtime.publish_seconds)",
            )
    else:
        yield (
            ("selfplay.weights_interval",),
            f"gatekeeping.interval is {config.gatekeeping.interval}, and self-play takes weights "
            "when they are accepted",
        )
    if search.dynamics != "rules" and not search.switches_dynamics:
        yield ("selfplay.finds_wins",), f"search.dynamics is {search.dynamics}"
    elif config.selfplay.reuse_subtree:
        yield ("selfplay.finds_wins",), "selfplay.reuse_subtree is true"
    if config.selfplay.full_search_fraction == 1:
        yield ("selfplay.fast_simulations",), "selfplay.full_search_fraction is 1"
    if config.evaluation.num_simulations == 0:
        yield ("evaluation.stop_early",), "evaluation.num_simulations is 0"
    if search.kind != "gumbel" and config.evaluation.noise_for(facts.num_players or 2) > 0:
        yield (
            ("evaluation.stop_early",),
            "evaluation.noise samples moves from the visit counts of complete searches",
        )
    for pair in _OPENINGS:
        for name, other in (pair, pair[::-1]):
            if value_of(config, name) == 0:
                yield (other,), f"{name} is 0"
    if not config.logger.wandb:
        yield ("logger.wandb_project", "logger.wandb_mode"), "logger.wandb is false"
    if facts.num_players is not None and facts.max_episode_steps is None:
        yield ("env.staggered",), "the episode length is unknown; set env.max_episode_steps"
    elif config.env.kind == "open_spiel" and config.env.max_episode_steps is None:
        yield ("env.staggered",), "board games end by their rules; set env.max_episode_steps"
    if facts.num_players == 1 and not config.env.seats:
        # An empty evaluation.opponents is correct for one player, and the default was not
        # requested.
        yield (
            tuple(name for name in _BOARD_ONLY if value_of(config, name)),
            "the environment has one player",
        )
    if facts.turn_order in ("single", "alternating") and not config.network.turn_head:
        yield ("learner.turn_loss_weight",), "there is no turn head: nobody moves twice in a row"


def _likely_mistakes(
    config: Config, facts: Facts, overrides: Sequence[str] | None
) -> Iterator[str]:
    """Yields warnings about valid settings that are probably unintended."""
    search, selfplay, replay = config.search, config.selfplay, config.replay
    if search.kind == "gumbel" and search.max_num_considered_actions is not None:
        for name, own in (
            ("search", search.num_simulations),
            ("selfplay", selfplay.num_simulations),
        ):
            is_deliberate = name == "selfplay" and selfplay.max_depth == 1
            is_deliberate |= config.evaluation.num_simulations == search.max_num_considered_actions
            if own is not None and own < search.max_num_considered_actions and not is_deliberate:
                yield (
                    f"{name}.num_simulations={own} is below "
                    f"search.max_num_considered_actions={search.max_num_considered_actions}: only "
                    f"{own} actions can be considered at the root"
                )
    for fraction, moves in _OPENINGS:
        if (
            facts.num_players == 1
            and value_of(config, fraction) > 0
            and value_of(config, moves) > 0
        ):
            yield (
                f"{fraction} and {moves} begin episodes with random actions, which is meant "
                "for two-player games; this environment has one player"
            )
    # Without opponents, the games of other libraries are played against random moves.
    needs_opponents = facts.num_players == 2 and config.env.kind == "open_spiel"
    if needs_opponents and not config.evaluation.opponents and config.evaluation.games > 0:
        yield (
            "evaluation.opponents is empty, so this two-player game is not evaluated; try "
            "evaluation=board"
        )
    if config.runtime.minutes is None and config.gatekeeping.interval > config.learner.num_steps:
        yield (
            f"gatekeeping.interval={config.gatekeeping.interval} is above "
            f"learner.num_steps={config.learner.num_steps}: no match is ever played, and self-play "
            "keeps the initial weights"
        )
    yield from _stale_targets(config)
    if config.targets.search_value_age is not None and config.reanalyze.fresh_fraction == 0:
        yield (
            f"targets.search_value_age={config.targets.search_value_age} uses old search values as "
            "targets, which are never refreshed with reanalyze.fresh_fraction=0; try "
            "reanalyze.positions=sampled reanalyze.fresh_fraction=1"
        )
    yield from _biased_values(config)
    if config.learner.batch_size > replay.min_size:
        yield (
            f"learner.batch_size={config.learner.batch_size} is above "
            f"replay.min_size={replay.min_size}: the first batches hold positions more than once"
        )
    context = config.segment_tail
    unending = facts.max_episode_steps is None or facts.max_episode_steps > selfplay.segment_length
    is_chosen = any(_is_from_user(config, overrides, name) for name in _SEGMENTS)
    if (
        facts.num_players is not None
        and unending
        and is_chosen
        and context > selfplay.segment_length
    ):
        yield (
            f"selfplay.segment_length={selfplay.segment_length} is below its context of {context} "
            "positions (targets.td_steps + learner.num_unroll_steps): long episodes are stored "
            "several times over; lengthen it"
        )


def _biased_values(config: Config) -> Iterator[str]:
    """Warns if value targets are root values that include Gumbel's visits to poor actions."""
    search, age = config.search, config.targets.search_value_age
    if age is not None and search.kind == "gumbel" and search.root_value == "mean":
        yield (
            f"targets.search_value_age={age} makes root values the value targets, but with "
            "search.root_value=mean they include the poor actions that Gumbel search visits on "
            "purpose and are too low; set search.root_value=policy"
        )


def _stale_targets(config: Config) -> Iterator[str]:
    """Warns if reanalyze cannot reach `fresh_fraction` within its fraction of the searches.

    A position is fresh if it was played or searched within the last `max_target_age` learner steps.
    Each position played allows `max_share / (1 - max_share)` positions to be reanalyzed, and each
    step of all environments allows at most one batch.
    """
    reanalyze, replay, learner = config.reanalyze, config.replay, config.learner
    # An age of 0 asks for all the work that `max_share` allows.
    if (
        0 in (reanalyze.fresh_fraction, reanalyze.max_target_age)
        or reanalyze.positions != "stalest"
    ):
        return
    searched = reanalyze.max_share / (1 - reanalyze.max_share)
    if config.runtime.kind == "local":
        searched = min(searched, reanalyze.batch_size / config.selfplay.num_games)
    played = learner.batch_size / replay.samples_per_insert  # per learner step
    fresh = reanalyze.max_target_age * played * (1 + searched)
    held = min(replay.capacity, replay.min_size + learner.num_steps * played)
    if fresh < 0.9 * reanalyze.fresh_fraction * held:
        yield (
            f"reanalyze.fresh_fraction={reanalyze.fresh_fraction:g} is out of reach: with "
            f"replay.samples_per_insert={replay.samples_per_insert:g}, "
            f"reanalyze.max_share={reanalyze.max_share:g} and "
            f"reanalyze.batch_size={reanalyze.batch_size} about {fresh / held:.0%} of {held:.0f} "
            "positions are fresh in the end; reanalyze.positions=sampled refreshes the targets of "
            "every batch"
        )


def _is_from_user(config: Config, overrides: Sequence[str] | None, name: str) -> bool:
    """Whether a changed setting may be the user's choice instead of a preset's."""
    if name == "network.norm" and config.network.has_action_values:
        # Their preset sets `batch` for every encoder, so only the command shows a choice.
        return any(each.lstrip("+").startswith(f"{name}=") for each in overrides or ())
    return overrides is None or _may_set(overrides, name)


def _may_set(overrides: Sequence[str], name: str) -> bool:
    """Whether an override names the setting, or selects a file of the user's that may do so."""
    groups = config_groups()
    for override in overrides:
        key, _, value = override.lstrip("+~").partition("=")
        if key in groups:
            if value.strip("'") not in groups[key]:  # `for_hydra` quotes numbers
                return True
        elif key.replace("/", ".") in (name, name.partition(".")[0]):
            return True
    return False
