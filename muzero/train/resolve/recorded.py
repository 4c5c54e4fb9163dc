"""Checks a new run's recorded data, and chooses the settings that depend on them."""

import logging
import math
from collections.abc import Collection
from dataclasses import replace
from typing import Any

from muzero.config.algorithms import algorithm_of
from muzero.config.discount import fit_discount
from muzero.config.environments import GymConfig
from muzero.config.schema import Config
from muzero.config.store import load_config
from muzero.config.supports import fit_supports, transform
from muzero.config.validate import check
from muzero.data.dataset import Dataset
from muzero.data.sources import absolute_paths, find_sources
from muzero.data.summary import Summary, summarize
from muzero.envs.base import EnvSpec
from muzero.envs.interface import saved_interface
from muzero.envs.layout import frame_values
from muzero.envs.normalization import Moments
from muzero.envs.registry import describe_env, make_spec
from muzero.host.machine import available_memory
from muzero.replay.storage import bytes_per_row
from muzero.runtime.assembly.samples import with_samples
from muzero.runtime.memory import GIGABYTE, replay_copies
from muzero.train.resolve import scales
from muzero.train.resolve.budget import NUM_EVALUATIONS, OPT_OUTS, preset_groups
from muzero.train.resolve.command import Command, as_overrides, with_values
from muzero.train.resolve.requirements import (
    of_data_efficient,
    of_reanalyzed_batches,
    why_unsupported,
)
from muzero.train.resolve.rescaling import with_statistics
from muzero.train.resolve.sizes import LONG_RUN

logger = logging.getLogger(__name__)

OFFLINE_EPOCHS = 10
"""Times that an offline run samples each position, within the limits on its learner steps."""
MIN_LEARNER_STEPS, MAX_LEARNER_STEPS = 2_000, 100_000
LARGE_DATA = 200_000
"""With this many positions, checkpoints at the usual interval would take much of the time."""
MEMORY_FRACTION = 0.6
"""Of the free memory, for the recorded data and their copies in a checkpoint."""
VALUE_REACH = 1.5
"""The value support covers this multiple of the largest recorded return."""
REWARD_REACH = 1.25
NUM_ATOMS = 121
MIN_VALUE_RANGE = 0.02
IMITATION_WEIGHT = 0.5
"""Without it, the policy drifts to actions that the data lack, where the model is wrong."""


def fit_to_data(command: Command, given: Collection[str]) -> Config:
    """Reads all recorded data once, and returns the command's config with settings that suit them.

    Args:
        given: The groups and settings that the command states, which take precedence.

    Raises:
        ValueError: The data are invalid, or do not fit the run.
    """
    config = command.config
    if not config.data.paths:
        return config
    check(config)
    imitates = algorithm_of(config).name == "muzero" and not config.network.is_scalar
    if config.data.offline and algorithm_of(config).supports("sampled") and not imitates:
        config = _with_offline_preset(command, given)
    paths = absolute_paths(config.data.paths)
    if any("${" in path for path in paths):
        raise ValueError(f"data.paths={paths}: a config cannot hold '${{'; rename the directory")
    config = _with_recorded_frames(replace(config, data=replace(config.data, paths=paths)))
    config = with_values(config, scales.choose_previous_action(config).settings)
    described = replace(config, env=describe_env(config.env))
    described = with_source_statistics(described) or described
    spec = _spec(described)
    described = fit_discount(described, spec.max_episode_steps)
    # Data that exceed a stated capacity are an error, which one more step reveals.
    stated = config.replay.capacity + 1 if "replay.capacity" in given else 0
    limit = config.data.max_steps or max(_affordable_steps(config, spec), stated)
    dataset = Dataset(with_values(described, {"data.max_steps": limit}), spec, reports=True)
    summary = summarize(dataset, described.targets.gamma)
    if config.data.max_steps is None and summary.num_steps >= limit:
        logger.warning(
            "Reading only the first %s recorded steps, which fit in memory; data.max_steps sets "
            "their number",
            f"{limit:,}",
        )
        config = with_values(config, {"data.max_steps": limit})
    _log_summary(config, dataset, summary)
    chosen = _schedule(config, summary, given) | _bootstrap(config, summary, given)
    if config.data.offline:
        chosen |= _scales(config, summary)
        if config.reanalyze.fresh_fraction > 0.0 and "targets.imitation_weight" not in given:
            chosen["targets.imitation_weight"] = IMITATION_WEIGHT
    if chosen:
        listed = " ".join(f"{name}={value}" for name, value in chosen.items())
        logger.info("recorded data: using %s", listed)
    return with_values(config, chosen)


def has_illegal_actions(config: Config) -> bool:
    """Returns whether a mask in the recorded data excludes an action."""
    config = with_source_statistics(config) or config
    episodes = Dataset(config, _spec(config)).episodes("measuring")
    return any(not each.segment.legal[each.segment.has_action].all() for each in episodes)


def with_source_statistics(config: Config) -> Config | None:
    """Returns `config` with the normalization of a run among its data, if it needs one."""
    is_normalized = getattr(config.env, "normalize_observations", False)
    if config.data.paths and is_normalized and "normalization" not in saved_interface(config.env):
        for source in source_runs(config):
            if (statistics := saved_interface(source.env).get("normalization")) is not None:
                return with_statistics(config, statistics)
    return None


def data_moments(config: Config) -> Moments:
    """Returns the statistics of the recorded frames."""
    spec, moments = _spec(config), None
    for episode in Dataset(config, spec).episodes("measuring"):
        values = frame_values(spec.layout, episode.segment.frame)
        moments = moments or Moments(values.shape[1:])
        moments.add(values)
    assert moments is not None
    return moments


def _affordable_steps(config: Config, spec: EnvSpec) -> int:
    """Returns the most steps to read, so that an archive of any size can be named."""
    limit = config.runtime.memory_limit_gb
    allowed = available_memory() if limit is None else limit * GIGABYTE
    size = replay_copies(config) * bytes_per_row(spec, config.replay.max_policy_actions)
    return max(int(MEMORY_FRACTION * allowed / size), 1)


def _spec(config: Config) -> EnvSpec:
    return with_samples(make_spec(config.env), config.search)


def source_runs(config: Config) -> list[Config]:
    """Returns the configs of the runs among the recorded data."""
    sources = find_sources([path for path in config.data.paths if path])  # `check` reports others
    return [load_config(source.path) for source in sources if source.format == "run"]


def _with_offline_preset(command: Command, given: Collection[str]) -> Config:
    """Selects the settings for a high replay ratio; a recipe only gains reanalyze."""
    config = command.config
    groups: dict[str, object] = {}
    has_choice = any(name in given for name in (*OPT_OUTS, "data_efficient"))
    has_choice |= not algorithm_of(config).supports("losses")  # which the presets use
    if isinstance(config.env, GymConfig) and not has_choice:
        groups = preset_groups(make_spec(config.env))
        if groups["data_efficient"] == "vector":
            groups["data_efficient"] = "offline"
        elif groups["data_efficient"] == "image":
            groups["targets.td_steps"] = 3  # for the reason given in the `offline` preset
    chosen = {name: value for name, value in groups.items() if name not in given}
    is_stated = any(name in given for name in ("reanalyze", "reanalyze.fresh_fraction"))
    if not (groups or is_stated) and config.reanalyze.fresh_fraction == 0.0:
        chosen["reanalyze"] = "sampled"
    if not chosen:
        return config

    listed = " ".join(as_overrides(chosen))
    requirements = of_data_efficient if groups else of_reanalyzed_batches
    if unmet := why_unsupported(command, requirements(command)):
        logger.warning("Not using %s for offline learning, because %s", listed, unmet)
        return config
    logger.info("Offline learning: using %s", listed)
    return command.config_with(command.chosen | chosen)


def _with_recorded_frames(config: Config) -> Config:
    """Takes an unset action repeat and normalization from the data, instead of from random play."""
    env = config.env
    if not isinstance(env, GymConfig):
        return config
    source = next((run.env for run in source_runs(config)), None)
    if env.action_repeat is None:
        env = replace(env, action_repeat=getattr(source, "action_repeat", 1) or 1)
    if env.normalize_observations is None and isinstance(source, GymConfig):
        env = replace(env, normalize_observations=source.normalize_observations)
    return replace(config, env=env)


def _log_summary(config: Config, dataset: Dataset, summary: Summary) -> None:
    mean = summary.total_reward / summary.num_episodes / _reward_scale(config)
    lines = [
        f"recorded data: {summary.num_steps:,} steps in {summary.num_episodes:,} episodes from "
        f"{len(dataset.sources):,} source(s), mean return {mean:.4g}"
    ]
    if count := summary.num_without_final_value:
        lines.append(f"  {count:,} episode(s) are truncated, or unfinished and without a result")
    if config.data.max_steps is not None and summary.num_steps >= config.data.max_steps:
        lines.append(f"  stopped at data.max_steps={config.data.max_steps}")
    if ignored := dataset.ignored_files:
        lines.append(
            f"  ignored {len(ignored):,} other file(s) (first: {ignored[0]}); to read one, name it "
            "in data.paths"
        )
    differences = dataset.tally.lines()
    logger.log(logging.WARNING if differences else logging.INFO, "\n".join(lines + differences))
    network = config.network
    if network.value_support_max is not None:
        value, _ = fit_supports(network, None)
        if summary.largest_return > value.reach:
            logger.warning(
                "recorded returns reach %.3g after scaling, but values are clipped at %.3g; raise "
                "network.value_support_max, or lower env.reward_scale",
                summary.largest_return,
                value.reach,
            )


def _reward_scale(config: Config) -> float:
    return getattr(config.env, "reward_scale", None) or 1.0


def _schedule(config: Config, summary: Summary, given: Collection[str]) -> dict[str, Any]:
    """Returns the size of the buffer, and the length of an offline run."""
    data, replay = config.data, config.replay
    num_shards = getattr(config.runtime, "num_replay_shards", 1)
    # Shards receive whole segments, so they do not fill evenly.
    needed = summary.num_stored + (num_shards > 1) * num_shards * summary.longest_segment
    chosen: dict[str, Any] = {}
    if "replay.capacity" in given:
        if needed > replay.capacity:
            raise ValueError(
                f"the recorded data need replay.capacity={needed}, but it is {replay.capacity}; "
                "raise it, leave it out, or read less with data.max_steps=..."
            )
    elif not data.offline:
        chosen["replay.capacity"] = replay.capacity + needed
    else:
        # The checks of a config also require room for one segment of self-play.
        context = config.segment_tail + config.env.num_stacked_frames
        segment = config.selfplay.segment_length + context
        least = replay.min_size if "replay.min_size" in given else 0
        chosen["replay.capacity"] = max(needed, num_shards * segment, least)
    if summary.num_stored >= LARGE_DATA and not any(name in given for name in LONG_RUN):
        chosen |= LONG_RUN
    waits = (data.offline or data.pretrain_steps) and replay.min_size > summary.num_steps
    if waits and "replay.min_size" not in given:
        chosen["replay.min_size"] = summary.num_steps
    if data.offline and not any(name in given for name in ("experiment", "debug")):
        num_steps = config.learner.num_steps
        if "learner.num_steps" not in given:
            num_steps = OFFLINE_EPOCHS * summary.num_steps // config.learner.batch_size
            num_steps = min(max(num_steps, MIN_LEARNER_STEPS), MAX_LEARNER_STEPS)
            num_steps = chosen["learner.num_steps"] = max(num_steps, config.learner.warmup_steps)
        if "evaluation.interval" not in given:
            chosen["evaluation.interval"] = math.ceil(num_steps / NUM_EVALUATIONS)
    if config.runtime.minutes is None and data.pretrain_steps >= config.learner.num_steps:
        logger.warning(
            "data.pretrain_steps=%d takes all of learner.num_steps=%d, so self-play never starts",
            data.pretrain_steps,
            config.learner.num_steps,
        )
    return chosen


def _bootstrap(config: Config, summary: Summary, given: Collection[str]) -> dict[str, Any]:
    """Returns the settings with which truncated episodes bootstrap from the network's value."""
    if config.network.has_action_values:  # they never bootstrap from a stored value
        return {}
    targets, count = config.targets, summary.num_without_final_value
    if count == 0 or targets.bootstrap == "target_network" or config.reanalyze.searches_samples:
        return {}
    needed = {"bootstrap": "target_network", "td_lambda": 1.0, "correction": "none"}
    chosen = {
        f"targets.{name}": value
        for name, value in needed.items()
        if getattr(targets, name) != value
    }
    reason = (
        f"{count:,} recorded episode(s) are truncated or unfinished, and hold no search value to "
        "bootstrap from"
    )
    if conflicts := [name for name in chosen if name in given]:
        fix = " ".join(f"{name}={chosen[name]}" for name in conflicts)
        raise ValueError(f"{reason}; set {fix}, or reanalyze=sampled")
    logger.info("%s, so the target network provides it", reason)
    return chosen


def _scales(config: Config, summary: Summary) -> dict[str, Any]:
    """Returns the settings that would otherwise need random play in the environment."""
    env, network = config.env, config.network
    if not isinstance(env, GymConfig):
        return {}
    chosen: dict[str, Any] = {}
    if env.stochastic is None:
        chosen["env.stochastic"] = False
    if config.search.min_value_range is None:
        chosen["search.min_value_range"] = MIN_VALUE_RANGE
    if summary.largest_return == 0.0:
        logger.warning("recorded data: all rewards are 0, so no action is better than another")
    factor = 1.0
    if env.reward_scale is None:
        factor = chosen["env.reward_scale"] = float(f"{1.0 / (summary.largest_return or 1.0):.1e}")
    if network.value_support_max is None and network.reward_support_max is None:
        bound = max(map(abs, env.return_bounds or [0.0])) * (env.reward_scale or factor)
        value = VALUE_REACH * (factor * summary.largest_return or 1.0)
        value = max(value, bound if math.isfinite(bound) else 0.0)
        reward = REWARD_REACH * (factor * summary.largest_reward or 1.0)
        is_transformed = bool(network.support_transform)
        chosen["network.support_transform"] = is_transformed
        for name, reach in (("value", value), ("reward", reward)):
            top = transform(reach) if is_transformed else reach
            chosen[f"network.{name}_support_max"] = float(f"{1.005 * top:.3g}")
            if getattr(network, f"{name}_support_size") is None:
                chosen[f"network.{name}_support_size"] = NUM_ATOMS
    return chosen
