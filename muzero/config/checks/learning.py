"""Validation of the `replay`, `targets` and `reanalyze` sections, and of data augmentation."""

import math
from collections.abc import Iterator

from muzero.config.checks.facts import Facts
from muzero.config.environments import OpenSpielConfig
from muzero.config.replay import PROBE_FRACTION
from muzero.config.runtime import RayRuntimeConfig
from muzero.config.schema import Config
from muzero.layouts.registry import network_layout, tracked_layout


def learning_problems(config: Config, facts: Facts) -> Iterator[str]:
    """Yields one message for each problem that would prevent sampling or computing targets."""
    yield from _augmentation(config)
    yield from _replay(config, facts)
    yield from _sparse_policies(config, facts)
    yield from _targets(config, facts)
    yield from _ownership(config, facts)
    yield from _reanalyze(config)
    yield from _revisits(config, facts)
    yield from _graph_search(config)


def _augmentation(config: Config) -> Iterator[str]:
    learner = config.learner
    if learner.contrastive_loss_weight > 0:
        for name, value in (
            ("learner.max_shift", learner.max_shift),
            ("learner.average_decay", learner.average_decay),
            ("network.projection_size", config.network.projection_size),
        ):
            if value == 0:
                yield (
                    f"learner.contrastive_loss_weight is {learner.contrastive_loss_weight:g}, "
                    f"but {name} is 0, so there are no two views to compare; set it above 0, "
                    "or the weight to 0"
                )
    if isinstance(config.env, OpenSpielConfig) and (learner.max_shift or learner.intensity_noise):
        yield (
            f"learner.max_shift is {learner.max_shift} and learner.intensity_noise is "
            f"{learner.intensity_noise:g}, but observations are boards, and shifting one "
            "changes the position; set both to 0"
        )


def _ownership(config: Config, facts: Facts) -> Iterator[str]:
    length, longest = config.selfplay.segment_length, facts.max_episode_steps or 0
    if isinstance(config.env, OpenSpielConfig) and config.env.ownership and length < longest:
        yield (
            f"env.ownership is true, but selfplay.segment_length is {length}, so positions could "
            f"be stored before their game ends; set it to {longest}, the length of the longest game"
        )


def _replay(config: Config, facts: Facts) -> Iterator[str]:
    replay, batch_size = config.replay, config.learner.batch_size
    if replay.min_size > replay.capacity:
        yield (
            f"replay.min_size is {replay.min_size}; it must be at most replay.capacity, "
            f"{replay.capacity}"
        )
    if replay.min_window is not None and replay.min_window < replay.min_size:
        yield (
            f"replay.min_window is {replay.min_window}; it must be at least replay.min_size, "
            f"{replay.min_size}"
        )
    longest, num_shards = _longest_segment(config, facts), 1
    if isinstance(config.runtime, RayRuntimeConfig):
        num_shards = config.runtime.num_replay_shards
    if longest > replay.capacity // num_shards:
        shared = f", shared by runtime.num_replay_shards={num_shards}" if num_shards > 1 else ""
        yield (
            f"replay.capacity is {replay.capacity}{shared}, but one segment may take {longest} "
            "positions (selfplay.segment_length and its context of targets.td_steps and "
            f"learner.num_unroll_steps); enlarge it to at least {longest * num_shards}"
        )
    if replay.error_buffer is not None:
        # All environments may insert at once. Unless that and a batch fit in the band, it
        # deadlocks.
        inserted = config.selfplay.num_games * replay.samples_per_insert
        needed = max(1.0, replay.samples_per_insert, (inserted + batch_size) / 2)
        if replay.error_buffer < needed:
            yield (
                f"replay.error_buffer is {replay.error_buffer:g}, which could deadlock "
                f"self-play and the learner: learner.batch_size {batch_size}, "
                f"selfplay.num_games {config.selfplay.num_games} and replay.samples_per_insert "
                f"{replay.samples_per_insert:g} need at least {needed:g}; null chooses a "
                "suitable value"
            )

    often, age = replay.max_times_sampled, replay.max_behaviour_age
    if often is not None and often < replay.samples_per_insert:
        yield (
            f"replay.max_times_sampled is {often}, below replay.samples_per_insert, "
            f"{replay.samples_per_insert:g}: positions would be used up before the replay "
            "ratio is reached; raise it, or lower samples_per_insert"
        )
    if age is not None and age < config.selfplay.weights_interval:
        yield (
            f"replay.max_behaviour_age is {age}, below selfplay.weights_interval, "
            f"{config.selfplay.weights_interval}: positions would be too old as soon as they "
            "are played; raise it, or lower weights_interval"
        )
    yield from _end_of_data(config, facts)


def _sparse_policies(config: Config, facts: Facts) -> Iterator[str]:
    count = config.replay.max_policy_actions
    needs_all = config.targets.correction != "none" or config.env.seats or facts.has_action_rows
    if count is not None and needs_all:
        yield (
            f"replay.max_policy_actions is {count}, which needs discrete actions, "
            "targets.correction=none and env.seats=false; set it to null"
        )


def _end_of_data(config: Config, facts: Facts) -> Iterator[str]:
    """Checks that a run with a step budget collects enough data and keeps it."""
    replay, num_games = config.replay, config.selfplay.num_games
    if replay.prioritized and replay.final_importance_exponent and replay.importance_exponent == 0:
        yield (
            f"replay.final_importance_exponent is {replay.final_importance_exponent:g}, but "
            "annealing cannot start from replay.importance_exponent=0; raise that, such as to "
            "0.4"
        )
    if replay.max_env_steps is None:
        return
    needed = steps_to_fill(config, facts)
    held_back = needed - replay.min_size
    if tracked_layout(config.env):  # its probe counts against the budget
        needed = math.ceil(needed / (1.0 - PROBE_FRACTION))
    if replay.max_env_steps < needed:
        yield (
            f"replay.max_env_steps is {replay.max_env_steps}, but learning begins with "
            f"replay.min_size={replay.min_size} positions, and the {num_games} games may hold "
            f"back {held_back} until their segments are complete; set it to at "
            f"least {needed}, or lower selfplay.num_games or segment_length"
        )
    for name in ("max_times_sampled", "max_behaviour_age"):
        limit = getattr(replay, name)
        if limit is not None:
            yield (
                f"replay.{name} is {limit} with replay.max_env_steps={replay.max_env_steps}: "
                f"no new positions would replace those that are no longer sampled; set {name} "
                "to null, or max_env_steps"
            )


def steps_to_fill(config: Config, facts: Facts) -> int:
    """Returns the environment steps that guarantee `replay.min_size` positions in the buffer."""
    # Episode lengths are known only once the environment has been inspected.
    knows_episodes = facts.num_players is not None
    held_back = _longest_segment(config, facts) - 1 if knows_episodes else 0
    return config.replay.min_size + config.selfplay.num_games * held_back


def _longest_segment(config: Config, facts: Facts) -> int:
    """Returns the maximum length of a segment, with its context and a truncated final state."""
    context = config.env.num_stacked_frames - 1 + config.segment_tail + 1
    longest = config.selfplay.segment_length + context
    if config.env.seats:  # its segments run across games
        return longest
    return longest if facts.max_episode_steps is None else min(longest, facts.max_episode_steps + 1)


def _targets(config: Config, facts: Facts) -> Iterator[str]:
    targets = config.targets
    if targets.bootstrap == "target_network" and targets.td_lambda < 1:
        yield (
            f"targets.td_lambda is {targets.td_lambda:g} with "
            "targets.bootstrap='target_network', which evaluates only one position per "
            "target; set td_lambda to 1, or bootstrap to search"
        )
    if targets.correction != "none" and targets.bootstrap != "search":
        yield (
            f"targets.correction is {targets.correction!r}, which needs the stored value of "
            f"every intermediate position, but targets.bootstrap is {targets.bootstrap!r}; set "
            "bootstrap to search, or correction to none"
        )
    draws_actions = config.search.num_sampled_actions is not None or facts.has_action_rows
    if targets.correction == "retrace" and draws_actions:
        yield (
            "targets.correction is 'retrace', which needs the Q-value of the played action, "
            "but this search considers only sampled actions; set correction to none"
        )
    if (
        targets.correction == "vtrace"
        and config.search.num_sampled_actions is not None
        and not facts.has_action_rows  # those are rejected anyway
        and config.reanalyze.fresh_fraction > 0
    ):
        yield (
            "targets.correction is 'vtrace' with "
            f"search.num_sampled_actions={config.search.num_sampled_actions}: an action that "
            "reanalyze does not sample again would get probability 0, and its outcome would "
            "be left out of returns; set correction to none, or num_sampled_actions to null"
        )


def _revisits(config: Config, facts: Facts) -> Iterator[str]:
    has_more_players = config.env.seats or (facts.num_players or 1) > 1
    if config.search.revisit_cost and (has_more_players or facts.has_action_rows):
        yield (
            f"search.revisit_cost is {config.search.revisit_cost:g}, which needs one player and "
            "discrete actions; set it to 0"
        )


def _graph_search(config: Config) -> Iterator[str]:
    layout = network_layout(config.network)
    # A user's layout is checked when it has been imported.
    may_compare = layout is not None and (
        layout.has_binary_states or config.network.kind == "custom"
    )
    for role in ("selfplay", "reanalyze", "evaluation"):
        if (count := getattr(config, role).graph_simulations) and not may_compare:
            yield (
                f"{role}.graph_simulations is {count}, which needs algorithm=muzero on a "
                "single-player grid (docs/one_player.md); set it to 0"
            )
    if config.selfplay.graph_simulations and (
        config.selfplay.reuse_subtree or config.search.pipelined
    ):
        yield (
            f"selfplay.graph_simulations is {config.selfplay.graph_simulations}, which is not "
            "supported with selfplay.reuse_subtree or search.pipelined; set it to 0"
        )


def _reanalyze(config: Config) -> Iterator[str]:
    needs_grid = (
        "which needs algorithm=muzero on a single-player grid or table (docs/one_player.md)"
    )
    if config.reanalyze.imagines and not config.network.has_entities:
        yield f"reanalyze.positions is 'imagined', {needs_grid}; set it to stalest"
    if not config.reanalyze.searches_samples:
        return
    if config.gatekeeping.interval > 0:
        yield (
            "reanalyze.positions is 'sampled', which searches with the learner's target "
            f"network, but with gatekeeping.interval={config.gatekeeping.interval} only "
            "weights that have won a match may make targets; set it to stalest, or the "
            "interval to 0"
        )
