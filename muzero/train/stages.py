"""Plans the stages that a run's budget still reaches, and moves a checkpoint into the next one."""

import logging
import math
import shlex
from dataclasses import asdict, replace
from pathlib import Path
from typing import Any, NamedTuple

from muzero.checkpoint import Checkpoint, CheckpointError, CheckpointManager, Part
from muzero.config.checks.facts import Facts
from muzero.config.checks.single import value_of
from muzero.config.compose import Composer, Settings
from muzero.config.runtime import RayRuntimeConfig
from muzero.config.schema import Config
from muzero.config.store import history
from muzero.config.validate import problems
from muzero.envs.base import EnvSpec
from muzero.envs.interface import TASK, saved_interface, saved_layout
from muzero.layouts.base import GameLayout
from muzero.migration.settings import with_version
from muzero.network.growth import GrowthError
from muzero.runtime import hardware
from muzero.runtime.assembly.components import Builder
from muzero.runtime.growth import grow_learner_state, plan_growth
from muzero.runtime.memory import Room
from muzero.runtime.stages import (
    BASE_STAGE,
    described_work,
    free_settings,
    is_timed,
    last_stage,
    on_present_hardware,
    stages_ahead,
    work_done,
)
from muzero.train.resolve.command import as_overrides, with_values
from muzero.train.resolve.data_flow import Games
from muzero.train.resolve.memory import is_limited, shrink
from muzero.train.resolve.order import adapt
from muzero.train.resolve.sizes import NETWORK, stage_settings
from muzero.weights import to_arrays, to_tensors

logger = logging.getLogger(__name__)

_WEIGHT_SHAPES = (*NETWORK, "env.ownership")
_SHOWN = (
    *(*_WEIGHT_SHAPES, "learner.batch_size", "learner.learning_rate", "replay.capacity"),
    *("replay.prioritized", "replay.samples_per_insert", "search.num_simulations"),
    *("selfplay.max_opening_moves", "targets.discount"),
)


class Stage(NamedTuple):
    """A stage that the run will enter."""

    start: float
    """The work after which it begins."""
    config: Config
    changes: Settings
    """What differs from the stage before."""


class Plan(NamedTuple):
    """The rest of a run."""

    config: Config
    """That of its present stage."""
    done: float
    stages: list[Stage]
    obstacle: str | None = None
    """Why it stops short of a stage that its budget reaches."""

    @property
    def due(self) -> Stage | None:
        """The stage that begins at once."""
        return next((each for each in self.stages if each.start <= self.done), None)

    @property
    def next_start(self) -> float:
        """The work after which the runtime has to stop for a later stage."""
        return min((x.start for x in self.stages if x.start > self.done), default=math.inf)

    @property
    def last(self) -> Config:
        """The config with which the run ends."""
        return self.stages[-1].config if self.stages else self.config

    def lines(self) -> dict[str, str]:
        """Returns what grows and when, labelled for the run's summary."""
        lines = {}
        for start, config, changes in self.stages:
            when = "now" if start <= self.done else described_work(config, start)
            shown = as_overrides({name: changes[name] for name in _SHOWN if name in changes})
            lines[f"stage {config.growth.stage}"] = f"from {when}: {' '.join(shown)}"
        return lines | ({"growth": self.obstacle} if self.obstacle else {})


def follow_cluster(config: Config) -> None:
    """Counts the cluster of a resumed run in place, since its nodes decide how fast the run grows.

    Raises:
        ValueError: The cluster cannot be joined.
    """
    runtime = config.runtime
    if not isinstance(runtime, RayRuntimeConfig) or runtime.address is None:
        return
    names = [name for name in ("cores", "gpus") if f"runtime.{name}" not in config.explicit]
    if names and config.growth.enabled and config.growth.stage is not None:
        counted = hardware.count_cluster(runtime)
        for name in names:
            setattr(runtime, name, getattr(counted, name))


def plan_stages(config: Config, spec: EnvSpec, checkpoint: Checkpoint | None) -> Plan:
    """Returns the stages after the present one, each shrunk to fit the free memory.

    Raises:
        ValueError: The command asks a run to grow that cannot.
    """
    growth = config.growth
    is_asked = growth.enabled and "growth.enabled" in config.explicit
    if growth.stage is None and is_asked and checkpoint is not None:
        config = _with_schedule(config)
    if config.growth.stage is None:
        return Plan(config, 0.0, [])

    config, done = (config, 0.0) if checkpoint is None else _progress(config, checkpoint)
    plan = Plan(config, done, [])
    assert config.growth.stage is not None
    ahead = stages_ahead(config, config.growth.stage, done) if growth.enabled else {}
    for start, stage in ahead.items():
        before = plan.last
        later, obstacle = _at_stage(before, stage, spec)
        if obstacle:
            return plan._replace(obstacle=f"it ends before stage {stage}, because {obstacle}")
        names = (x for x in before.growth.base if value_of(later, x) != value_of(before, x))
        if changes := {name: value_of(later, name) for name in names}:
            plan.stages.append(Stage(start, later, changes))
    return plan


def _progress(config: Config, checkpoint: Checkpoint) -> tuple[Config, float]:
    """Returns the config for this session's hardware, and the work before the checkpoint."""
    seconds = checkpoint.json("learner_state").get("seconds", 0.0)
    games = checkpoint.json("state").get("leasing") or checkpoint.json("selfplay_state")
    counters = seconds, checkpoint.step, games["totals"]["env_steps"]
    if not is_timed(config):
        return config, work_done(config, *counters)
    done = work_done(_with_budget_of(checkpoint, config), *counters)
    return on_present_hardware(config, done, seconds), done


def _with_budget_of(checkpoint: Checkpoint, config: Config) -> Config:
    saved = checkpoint.json("config")
    budget = {
        "runtime.minutes": saved["runtime"]["minutes"],
        "replay.max_env_steps": saved["replay"]["max_env_steps"],
    }
    return with_values(config, budget)


def _with_schedule(config: Config) -> Config:
    """Gives a run without a schedule the one that its first command would get today."""
    words = shlex.split("".join(history(config.run_dir)[:1]))
    problem = "its config.yaml does not begin with its command"
    if words[:1] == ["muzero-train"]:
        kept = [x for x in words[1:] if not x.startswith(("run_dir=", "init_from="))]
        fresh = adapt(Composer(kept))
        problem = "recipes, debug= and algorithms other than muzero have fixed sizes"
        if fresh.growth.stage is not None:
            problem = "its command would get another kind of network today"
            is_described = config.network.reads_layout and TASK in saved_interface(config.env)
            if is_described and config.network.kind == fresh.network.kind:
                # Such a run has had the sizes of its last stage from the start.
                growth = replace(fresh.growth, stage=last_stage(fresh), enabled=True)
                return replace(config, growth=growth)
    raise ValueError(
        f"growth.enabled=true has no schedule for {config.run_dir}, because {problem}. Resume with "
        f"growth.enabled=false, or start a larger run with init_from={config.run_dir}"
    )


def _at_stage(config: Config, stage: int, spec: EnvSpec) -> tuple[Config, str | None]:
    """Returns the config of a later stage, and a clause that says why it cannot run."""
    games = Games(spec)
    if isinstance(layout := saved_layout(config.env), GameLayout):
        games = Games(spec, saved_interface(config.env)[TASK]["game_length"], layout.num_cells)
    settings = stage_settings(config, stage, games)
    if stage < BASE_STAGE:
        settings = {name: value for name, value in settings.items() if name in NETWORK}

    later = with_values(config, settings | {"growth": replace(config.growth, stage=stage)})
    if found := problems(later, Facts(max_episode_steps=spec.max_episode_steps)):
        return later, f"there {found[0]}"
    if not is_limited(later):
        return later, None
    room = Room.of(later)
    smaller, fits = shrink(later, room, free_settings(later).__contains__)
    return with_values(later, smaller), None if fits else f"that would not fit in {room}"


def enter_stage(config: Config, stage: Stage, checkpoint: Checkpoint) -> tuple[Config, Checkpoint]:
    """Replaces a checkpoint by one of the stage, whose network computes the same function.

    That is one atomic write. A resume takes its stage from the checkpoint, and not from
    `config.yaml`, so the run may be killed at any moment.

    Raises:
        ValueError: The checkpoint cannot be written, and remains as it was.
    """
    changes = stage.changes
    # Searched batches have the earlier size.
    names = [name for name in checkpoint.parts if not name.startswith("reanalyze_queue")]
    parts: dict[str, Any] = {name: checkpoint.part(name) for name in names}
    if not changes.keys().isdisjoint(_WEIGHT_SHAPES):
        try:
            parts |= _grown_parts(parts, Builder.of(config), Builder.of(stage.config))
        except GrowthError as error:
            logger.warning("The network keeps its size, because %s", error)
            changes = {name: x for name, x in changes.items() if name not in _WEIGHT_SHAPES}
    config = with_values(config, changes | {"growth": stage.config.growth})

    # A checkpoint keeps the other settings with which its buffer was filled.
    saved = parts["config"] | {"growth": asdict(config.growth)}
    for name, value in changes.items():
        section, _, leaf = name.partition(".")
        saved[section][leaf] = value
    parts["config"] = with_version(saved)
    parts["learner_state"].setdefault("ramp", checkpoint.step)
    evaluations = parts["state"].get("saver", parts["state"])
    if evaluations["evaluations_due"]:  # earlier checkpoints keep their smaller network
        evaluations["evaluations_due"] = [checkpoint.step]

    runtime = config.runtime
    folder = Path(config.run_dir, "checkpoints")
    manager = CheckpointManager(folder, runtime.checkpoints_kept, runtime.checkpoint_keep_interval)
    try:
        return config, Checkpoint(manager.save(checkpoint.step, parts))
    except CheckpointError as error:
        raise ValueError(str(error)) from error


def _grown_parts(parts: dict[str, Any], old: Builder, new: Builder) -> dict[str, Part]:
    """Returns the learner, and all weights that play, for the larger network."""
    growth = plan_growth(old, new, parts["acting"])
    grown: dict[str, Part] = {"learner": grow_learner_state(growth, parts["learner"])}
    for name, weights in parts.items():
        if name in ("acting", "weights"):
            grown[name] = growth.weights(weights)
        elif name.startswith("rated_"):
            grown[name] = to_arrays(growth.weights(to_tensors(weights)))
    return grown
