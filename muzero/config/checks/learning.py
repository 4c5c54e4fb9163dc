"""Checks of the sections that learning is made of: `replay`, `targets`, and the learner's augmentation."""

from collections.abc import Iterator

from muzero.config.checks.facts import Facts
from muzero.config.environments import OpenSpielConfig
from muzero.config.runtime import RayRuntimeConfig
from muzero.config.schema import Config


def learning_problems(config: Config, facts: Facts) -> Iterator[str]:
    """What keeps samples or their targets from being made, one sentence each."""
    yield from _augmentation(config)
    yield from _replay(config, facts)
    yield from _targets(config, facts)
    yield from _reanalyze(config)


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
                    f"learner.contrastive_loss_weight is {learner.contrastive_loss_weight:g}, but {name} is 0, without which there "
                    "are no two views to compare; set it above 0, or the weight to 0"
                )
    if isinstance(config.env, OpenSpielConfig) and (learner.max_shift or learner.intensity_noise):
        yield (
            f"learner.max_shift is {learner.max_shift} and learner.intensity_noise is {learner.intensity_noise:g}, but "
            "observations are boards, where a shifted position is another position; set both to 0"
        )


def _replay(config: Config, facts: Facts) -> Iterator[str]:
    replay, batch_size = config.replay, config.learner.batch_size
    if replay.min_size > replay.capacity:
        yield f"replay.min_size is {replay.min_size}; it must be at most replay.capacity, {replay.capacity}"
    longest, num_shards = _longest_segment(config, facts), 1
    if isinstance(config.runtime, RayRuntimeConfig):
        num_shards = config.runtime.num_replay_shards
    if longest > replay.capacity // num_shards:
        shared = f", shared by runtime.num_replay_shards={num_shards}" if num_shards > 1 else ""
        yield (
            f"replay.capacity is {replay.capacity}{shared}, but one segment may take {longest} positions "
            "(selfplay.segment_length and its context of targets.td_steps and learner.num_unroll_steps); enlarge it to at least "
            f"{longest * num_shards}"
        )
    if replay.error_buffer is not None:
        # All games may hand in a position at once; both sides must fit into the band or they wait for each other.
        inserted = config.selfplay.num_games * replay.samples_per_insert
        needed = max(1.0, replay.samples_per_insert, (inserted + batch_size) / 2)
        if replay.error_buffer < needed:
            yield (
                f"replay.error_buffer is {replay.error_buffer:g}, with which self-play and learner could wait for each "
                f"other for ever: learner.batch_size {batch_size}, selfplay.num_games {config.selfplay.num_games} and "
                f"replay.samples_per_insert {replay.samples_per_insert:g} need at least {needed:g}; null takes a "
                "fitting width"
            )

    often, age = replay.max_times_sampled, replay.max_behaviour_age
    if often is not None and often < replay.samples_per_insert:
        yield (
            f"replay.max_times_sampled is {often}, below replay.samples_per_insert, {replay.samples_per_insert:g}: positions "
            "would be used up before the learner has its samples; raise it, or lower samples_per_insert"
        )
    if age is not None and age < config.selfplay.weights_interval:
        yield (
            f"replay.max_behaviour_age is {age}, below selfplay.weights_interval, {config.selfplay.weights_interval}: positions "
            "would be too old when they are played; raise it, or lower weights_interval"
        )
    yield from _end_of_data(config, facts)


def _end_of_data(config: Config, facts: Facts) -> Iterator[str]:
    """A run whose games end before its learning must have enough to learn from, and keep it."""
    replay, num_games = config.replay, config.selfplay.num_games
    if replay.prioritized and replay.final_importance_exponent and replay.importance_exponent == 0:
        yield (
            f"replay.final_importance_exponent is {replay.final_importance_exponent:g}, but replay.importance_exponent, from which "
            "it is approached, is 0; raise that, such as to 0.4"
        )
    if replay.max_env_steps is None:
        return
    needed = steps_to_fill(config, facts)
    if replay.max_env_steps < needed:
        yield (
            f"replay.max_env_steps is {replay.max_env_steps}, but learning begins with replay.min_size={replay.min_size} positions, "
            f"and the {num_games} games may hold back {needed - replay.min_size} until their segments are complete; set it to at least "
            f"{needed}, or lower selfplay.num_games or segment_length"
        )
    for name in ("max_times_sampled", "max_behaviour_age"):
        limit = getattr(replay, name)
        if limit is not None:
            yield (
                f"replay.{name} is {limit} with replay.max_env_steps={replay.max_env_steps}: no new positions would take the place "
                f"of those no longer sampled; set {name} to null, or max_env_steps"
            )


def steps_to_fill(config: Config, facts: Facts) -> int:
    """Steps of the environment that surely bring `replay.min_size` positions to an empty replay."""
    # How long episodes are is known with the environment's facts only.
    knows_episodes = facts.num_players is not None
    held_back = _longest_segment(config, facts) - 1 if knows_episodes else 0
    return config.replay.min_size + config.selfplay.num_games * held_back


def _longest_segment(config: Config, facts: Facts) -> int:
    """Positions of a segment with its context and, if its episode was cut, the state behind that."""
    context = (
        config.env.num_stacked_frames
        - 1
        + config.targets.td_steps
        + config.learner.num_unroll_steps
        + 1
    )
    longest = config.selfplay.segment_length + context
    return longest if facts.max_episode_steps is None else min(longest, facts.max_episode_steps + 1)


def _targets(config: Config, facts: Facts) -> Iterator[str]:
    targets = config.targets
    if targets.bootstrap == "target_network" and targets.td_lambda < 1:
        yield (
            f"targets.td_lambda is {targets.td_lambda:g} with targets.bootstrap='target_network', which values one "
            "position per target only; set td_lambda to 1, or bootstrap to search"
        )
    if targets.correction != "none" and targets.bootstrap != "search":
        yield (
            f"targets.correction is {targets.correction!r}, which needs the stored value of every position on the way, but targets.bootstrap "
            f"is {targets.bootstrap!r}; set bootstrap to search, or correction to none"
        )
    draws_actions = config.search.num_sampled_actions is not None or facts.has_action_rows
    if targets.correction == "retrace" and draws_actions:
        yield (
            "targets.correction is 'retrace', which needs the value of the move that was made, but searches here look at drawn actions "
            "only; set correction to none"
        )
    if (
        targets.correction == "vtrace"
        and config.search.num_sampled_actions is not None
        and not facts.has_action_rows  # which are refused in any case
        and config.reanalyze.fresh_fraction > 0
    ):
        yield (
            f"targets.correction is 'vtrace' with search.num_sampled_actions={config.search.num_sampled_actions}: a move that reanalyze does "
            "not draw again would count as one that the policy never makes, and what came of it would be left out of returns; set "
            "correction to none, or num_sampled_actions to null"
        )


def _reanalyze(config: Config) -> Iterator[str]:
    if not config.reanalyze.searches_samples:
        return
    if config.gatekeeping.interval > 0:
        yield (
            "reanalyze.positions is 'sampled', which searches with the learner's target network, but with gatekeeping.interval="
            f"{config.gatekeeping.interval} only weights that have won a match may make targets; set it to stalest, or the interval to 0"
        )
