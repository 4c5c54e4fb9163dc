"""One rule for the sizes of `algorithm=muzero`, in every layout. See docs/scaling.md.

A layout's blocks hold its settings for level 0, which were fitted to minutes on one core. Each
level above that has four times the compute, and multiplies them by fixed factors. Those lead to the
published configurations for Go 9x9: 64 channels after 40 core hours (Gofer), and 128 channels with
batches of thousands after 5,000 (Pgx).
"""

import math
from typing import NamedTuple

from muzero.config.checks.single import value_of
from muzero.config.schema import Config
from muzero.runtime.hardware import Power, core_minutes, hardware_of, searching_gpus
from muzero.train.resolve.command import Command, Settings

BASE_MINUTES = 16.0
"""Level `n` begins at `4 ** n` times this many core minutes."""
MAX_LEVEL = 8
BASE_LEARNER_STEPS = 6_250
BASE_ENV_STEPS = 320_000
"""About what the board network does in `BASE_MINUTES`. They convert budgets of steps."""
MAX_UNTIMED_LEVEL = 2
GPU_LEVELS = 2
"""With a large budget of steps, each level makes the run longer. A GPU affords this many more."""


class Growth(NamedTuple):
    """How an integer setting follows the level."""

    factor: float
    multiple: int = 1

    def of(self, base: int, level: int) -> int:
        """Returns the value at a level."""
        return self.multiple * round(base * self.factor**level / self.multiple)


WIDTH = Growth(1.26, 8)
NETWORK = {
    "network.num_channels": WIDTH,
    "network.head_hidden_size": WIDTH,
    "network.num_blocks": Growth(1.18),
}
BATCH = Growth(1.6, 16)
CAPACITY = Growth(2.0)
LEARNING_RATE_FACTOR = 0.8
HORIZON_FACTOR = 1.25
REUSE_FACTOR = 1.5
MAX_REUSE = 4.0
"""Samples per position. Searches grow by the same factor, so that neither side waits."""
MAX_EXTRA_DATA = 4.0
"""With more steps per sample, a tenth of them would leave the buffer without having been used."""
MAX_SIMULATIONS = 256
MAX_IMAGINED_SIMULATIONS = 32

LONG_RUN: Settings = {
    "runtime.checkpoint_interval": 200,
    "runtime.checkpoint_time_fraction": 0.02,
}
BLOCKING_EVALUATIONS = 0.05
CONCURRENT_EVALUATIONS = 0.25
"""Fractions of the time."""
SLOW_LEVEL = 4
FEW_GAMES = 40
"""From that level, one core would need an hour for the usual evaluation."""
SLOW_MOVES: Settings = {"runtime.deadline_seconds": 600.0, "runtime.watchdog_seconds": 600.0}


def size_level(config: Config) -> int:
    """Returns the level of a run's budget on its hardware."""
    minutes = core_minutes(config)
    by_time = MAX_LEVEL if minutes is None else min(_level(minutes / BASE_MINUTES), MAX_LEVEL)
    if config.replay.max_env_steps is not None:
        by_steps = _level(config.replay.max_env_steps / BASE_ENV_STEPS)
    elif minutes is None:
        by_steps = _level(config.learner.num_steps / BASE_LEARNER_STEPS)
    else:
        return by_time
    # Only level 0 was measured with little data, and larger batches would mean fewer updates.
    grows = by_steps > 0 and hardware_of(config).gpus > 0
    return min(min(by_steps, MAX_UNTIMED_LEVEL) + GPU_LEVELS * grows, by_time)


def _level(ratio: float) -> int:
    return int(math.log2(max(ratio, 1.0)) / 2)


def fit_sizes(command: Command, *, reuses: bool = True) -> Command:
    """Scales the network, the learner, the buffer and the intervals of level 0 to the budget.

    Args:
        reuses: Whether to raise the replay ratio.
    """
    config = command.config
    if (level := size_level(config)) == 0 or "debug" in command.given:
        return command
    if hardware_of(config).gpus:
        precision: Settings = {"learner.bfloat16": None}
        precision |= {"search.bfloat16": None} if searching_gpus(config) else {}
        command = command.choose(precision, "recent GPUs are faster in bfloat16")

    learner = config.learner
    settings: Settings = {
        "learner.batch_size": BATCH.of(learner.batch_size, level),
        "learner.learning_rate": round(learner.learning_rate * LEARNING_RATE_FACTOR**level, 6),
        "replay.capacity": CAPACITY.of(config.replay.capacity, level),
    }
    if reuses:
        ratio = min(config.replay.samples_per_insert * REUSE_FACTOR**level, MAX_REUSE)
        settings["replay.samples_per_insert"] = round(ratio, 2)
    if config.init_from is None:
        settings |= _network(config, level)
    if config.init_from is None and config.targets.discount is not None:
        rest = (1.0 - config.targets.discount) / HORIZON_FACTOR**level
        settings["targets.discount"] = round(1.0 - rest, 4)
    command = command.choose(settings, f"the budget and the hardware are of size level {level}")
    for coupling in ("checkpoints", "evaluations"):
        command = command.coupled(coupling) or command
    return command.choose(_intervals(command), "the run is long")


def _network(config: Config, level: int) -> Settings:
    if config.network.size is not None or config.network.kind == "custom":
        return {}
    if config.network.kind == "mlp":
        widths = value_of(config, "network.hidden_sizes")
        return {"network.hidden_sizes": [WIDTH.of(width, level) for width in widths]}
    bases = {name: value_of(config, name) for name in NETWORK}
    return {name: NETWORK[name].of(base, level) for name, base in bases.items() if base}


def _intervals(command: Command) -> Settings:
    runtime = command.config.runtime
    settings = dict(SLOW_MOVES) if runtime.kind == "ray" else {}
    if size_level(command.config) >= SLOW_LEVEL and not searching_gpus(command.config):
        settings["evaluation.games"] = min(command.config.evaluation.games, FEW_GAMES)
    if not command.trigger("checkpoints"):
        settings |= LONG_RUN
    if not command.trigger("evaluations"):
        is_concurrent = runtime.kind == "ray" or runtime.overlap
        fraction = CONCURRENT_EVALUATIONS if is_concurrent else BLOCKING_EVALUATIONS
        settings["evaluation.time_fraction"] = fraction
    return settings


def fit_fresh_data(command: Command) -> Command:
    """Lowers the replay ratio if a time limit leaves the workers idle, since new steps are free."""
    config = command.config
    surplus = Power.of(config).surplus
    # A GPU speeds up only the searches, and not the environments.
    has_idle_cores = surplus > 1.0 and not searching_gpus(config)
    is_timed = config.runtime.minutes is not None and config.replay.max_env_steps is None
    if not (has_idle_cores and is_timed) or "debug" in command.given:
        return command

    ratio = round(config.replay.samples_per_insert / min(surplus, MAX_EXTRA_DATA), 2)
    reason = f"the workers have {surplus:.1f} times the learner's cores"
    return command.choose({"replay.samples_per_insert": ratio}, reason)


def fit_simulations(command: Command) -> Command:
    """Spends the compute that the learner could not keep up with on deeper searches."""
    config = command.config
    if 1 in (config.search.max_depth, config.selfplay.max_depth):
        return command
    factor = Power.of(config).surplus * min(REUSE_FACTOR ** size_level(config), MAX_REUSE)
    return _deepen(command, "search.num_simulations", factor, MAX_SIMULATIONS)


def fit_imagined_simulations(command: Command) -> Command:
    """Like `fit_simulations`, for the episodes that reanalyze imagines."""
    config = command.config
    # On a GPU, each simulation below the root would cost a round trip.
    if not config.reanalyze.imagines or searching_gpus(config):
        return command
    factor = Power.of(config).surplus
    return _deepen(command, "reanalyze.num_simulations", factor, MAX_IMAGINED_SIMULATIONS)


def _deepen(command: Command, name: str, factor: float, most: int) -> Command:
    if factor == 1.0 or name in command.stated or "debug" in command.given:
        return command
    if coupled := command.coupled("depth"):
        return coupled

    count = min(round(value_of(command.config, name) * factor), most)
    reason = f"the searches have time for {factor:.1f} times the work"
    return command.choose({name: count}, reason)
