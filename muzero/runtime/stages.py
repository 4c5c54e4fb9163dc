"""When a run enters each stage of its schedule. See docs/scaling.md.

Work is measured in core minutes. A run whose budget is a number of steps converts its counters
instead of reading a clock, so that it stays reproducible. `train/resolve/sizes.py` has the settings
of each stage.
"""

import math
from dataclasses import replace

from muzero.checkpoint import Checkpoint
from muzero.config.growth import GrowthConfig
from muzero.config.schema import Config
from muzero.config.store import is_fixed
from muzero.runtime.hardware import effective_cores, hardware_of

BASE_STAGE = 2
"""It has the settings of a layout's blocks. The stages before it are only for smaller budgets,
because blocks that are added after a minute stay far weaker than those that train from the start.
"""
LAST_STAGE = 10
EARLY_BUDGETS = (0.0, 3.0, 8.0)
"""The least budgets that reach the stages up to `BASE_STAGE`."""
BASE_MINUTES = 16.0
"""The `n`th stage after `BASE_STAGE` needs `4 ** n` times this budget."""
BASE_LEARNER_STEPS = 6_250
BASE_ENV_STEPS = 320_000
"""About what the board network does in `BASE_MINUTES`. They convert counters to work."""
LAST_COUNTED_STAGE = 4
GPU_STAGES = 2
"""With a large budget of steps, each stage makes the run longer. A GPU affords this many more."""
START_FRACTION = 1 / 4
LEAST_REST = 1 / 3
"""Of a stage's least budget: the work after which it begins, and the work that must be left."""
SHORTEST_MINUTES = {"local": 0.5, "ray": 5.0}
"""By runtime. A stage that would end sooner is not worth starting the processes for."""


def is_timed(config: Config) -> bool:
    """Returns whether the run's work is measured by the clock, and not by counters."""
    return config.runtime.minutes is not None and config.replay.max_env_steps is None


def work_done(config: Config, seconds: float, learner_steps: int, env_steps: int) -> float:
    """Returns the work of a run that has these counters."""
    if is_timed(config):
        return config.growth.head_start + (config.growth.cores or 0.0) * seconds / 60.0
    if config.replay.max_env_steps is not None:
        return BASE_MINUTES * env_steps / BASE_ENV_STEPS
    return BASE_MINUTES * learner_steps / BASE_LEARNER_STEPS


def budget(config: Config) -> float:
    """Returns the work that the run will have done at its end."""
    seconds = 60.0 * (config.runtime.minutes or 0.0)
    return work_done(config, seconds, config.learner.num_steps, config.replay.max_env_steps or 0)


def described_work(config: Config, work: float) -> str:
    """Returns the point at which the run has done this work, in the unit of its budget."""
    one = work_done(config, 60.0, 1, 1) - work_done(config, 0.0, 0, 0)
    count = (work - work_done(config, 0.0, 0, 0)) / one
    if is_timed(config):
        return f"minute {round(count, 2):,g}"
    unit = "learner" if config.replay.max_env_steps is None else "environment"
    return f"{unit} step {math.ceil(round(count, 3)):,}"


def _least_budget(config: Config, stage: int) -> float:
    if is_timed(config):
        return _least_minutes(stage)
    minutes = config.runtime.minutes
    if minutes is not None and minutes * effective_cores(config) < _least_minutes(stage):
        return math.inf
    if stage <= BASE_STAGE:
        return 0.0

    # Only the base stage was measured with little data, and larger batches mean fewer updates.
    stage = max(stage - GPU_STAGES * (hardware_of(config).gpus > 0), BASE_STAGE + 1)
    return _least_minutes(stage) if stage <= LAST_COUNTED_STAGE else math.inf


def _least_minutes(stage: int) -> float:
    if stage <= BASE_STAGE:
        return EARLY_BUDGETS[stage]
    return BASE_MINUTES * 4.0 ** (stage - BASE_STAGE)


def last_stage(config: Config) -> int:
    """Returns the last stage that the whole budget reaches."""
    total = budget(config)
    return max(each for each in range(LAST_STAGE + 1) if _least_budget(config, each) <= total)


def stages_ahead(config: Config, stage: int, done: float) -> dict[float, int]:
    """Returns the stages after `stage` that the budget pays for, by the work at which they begin.

    One that is due begins at `done`, and replaces those before it.
    """
    total = budget(config)
    soon = done
    if is_timed(config):
        soon += (config.growth.cores or 0.0) * SHORTEST_MINUTES[config.runtime.kind]

    ahead = {}
    for later in range(stage + 1, last_stage(config) + 1):
        least = _least_budget(config, later)
        start = START_FRACTION * least if START_FRACTION * least > soon else done
        if total - start > LEAST_REST * least:
            ahead[start] = later
    return ahead


def free_settings(config: Config) -> set[str]:
    """Returns the settings that the schedule may change. A resume may have fixed some of them."""
    return config.growth.base.keys() - config.explicit


def follow_stage(config: Config, checkpoint: Checkpoint, *, may_shrink: bool = True) -> None:
    """Gives `config` in place the stage of one of its run's checkpoints, with that one's sizes."""
    if "config" not in checkpoint.parts:  # an export's config.yaml has them
        return
    saved = checkpoint.json("config")
    growth = GrowthConfig(**saved["growth"])
    if not may_shrink and (growth.stage or 0) <= (config.growth.stage or 0):
        return
    if growth.stage != config.growth.stage:
        for name in growth.base.keys() | config.growth.base.keys():
            section, _, leaf = name.partition(".")
            is_free = is_fixed(name) or name not in config.explicit
            if is_free and leaf in saved[section] and hasattr(getattr(config, section), leaf):
                setattr(getattr(config, section), leaf, saved[section][leaf])
    config.growth = replace(growth, enabled=config.growth.enabled)


def on_present_hardware(config: Config, done: float, seconds: float) -> Config:
    """Returns the config with which work continues from `done`, after `seconds` of training."""
    if not is_timed(config):
        return config
    growth = config.growth
    cores = effective_cores(config)
    if cores != growth.cores or work_done(config, seconds, 0, 0) != done:
        growth = replace(growth, cores=cores, head_start=done - cores * seconds / 60.0)
    return replace(config, growth=growth)
