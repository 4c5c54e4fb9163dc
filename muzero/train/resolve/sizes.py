"""The settings of each stage of `algorithm=muzero`, in every layout. See docs/scaling.md.

A layout's blocks hold its settings for the base stage, which were fitted to minutes on one core.
Each later stage has four times the compute, and multiplies them by fixed factors. Those lead to the
published configurations for Go 9x9: 64 channels after 40 core hours (Gofer), and 128 channels with
batches of thousands after 5,000 (Pgx). `runtime/stages.py` says when each stage begins.
"""

from typing import Any, NamedTuple

from muzero.config.checks.single import default_of, value_of
from muzero.config.schema import Config
from muzero.runtime.hardware import Power, hardware_of, searching_gpus
from muzero.runtime.stages import BASE_STAGE, free_settings
from muzero.train.resolve.command import Settings, with_values
from muzero.train.resolve.data_flow import Games, data_flow


class Factor(NamedTuple):
    """How an integer setting follows the stages."""

    per_stage: float
    multiple: int = 1

    def of(self, base: int, count: int) -> int:
        """Returns the value `count` stages after the base stage."""
        if count == 0:
            return base
        return self.multiple * round(base * self.per_stage**count / self.multiple)


WIDTH = Factor(1.26, 8)
BLOCKS = Factor(1.18)
STAGES_PER_DOUBLING = 3
"""A layer-normalized width keeps its function only if it grows by a whole multiple."""
BATCH = Factor(1.6, 16)
CAPACITY = Factor(2.0)
LEARNING_RATE_FACTOR = 0.8
HORIZON_FACTOR = 1.25
REUSE_FACTOR = 1.5
MAX_REUSE = 4.0
"""Samples per position. Searches grow by the same factor, so that neither side waits."""
MAX_SIMULATIONS = 256
STRONG_STAGE = 4
STRONG_OPENING_LENGTH = 0.15
"""From that stage, an agent is so strong that a long random opening decides its game."""

LONG_RUN: Settings = {
    "runtime.checkpoint_interval": 200,
    "runtime.checkpoint_time_fraction": 0.02,
}
BLOCKING_EVALUATIONS = 0.05
CONCURRENT_EVALUATIONS = 0.25
"""Fractions of the time."""
SLOW_STAGE = 6
FEW_GAMES = 40
"""From that stage, one core would need an hour for the usual evaluation."""
SLOW_MOVES: Settings = {"runtime.deadline_seconds": 600.0, "runtime.watchdog_seconds": 600.0}

NETWORK = (
    *("network.num_channels", "network.head_hidden_size", "network.num_blocks"),
    "network.hidden_sizes",
)
GENERAL = (
    *("learner.batch_size", "learner.learning_rate", "learner.bfloat16", "search.bfloat16"),
    *("replay.capacity", "replay.min_size", "replay.min_window", "selfplay.num_games"),
    *("reanalyze.batch_size", "targets.discount", "evaluation.games", *SLOW_MOVES),
)
"""These follow the stages in every run, apart from those that its command states."""


def stage_settings(config: Config, stage: int, games: Games) -> Settings:
    """Returns the values at a stage of the settings in `growth.base`, apart from explicit ones.

    An early stage gets those of the base stage.
    """
    free = free_settings(config)
    base = {name: value for name, value in config.growth.base.items() if name in free}
    # Only a fleet has these, and a resume may have changed the kind of runtime.
    for name in base.keys() & SLOW_MOVES:
        if config.runtime.kind != "ray":
            del base[name]
        elif base[name] is None:
            base[name] = default_of(config, name)

    count = max(stage - BASE_STAGE, 0)
    settings = base | _search(config, base, stage, games)
    if count > 0:
        scaled = _learning(base, count) | _long_run(config, stage)
        scaled |= {name: _width(config, name, base[name], count) for name in base.keys() & NETWORK}
        settings |= scaled
    settings = {name: value for name, value in settings.items() if name in base}
    settings |= _more_games(config, base, settings)
    settings |= _same_reanalyze(base, settings)

    window = base.get("replay.capacity")
    flow = data_flow(with_values(config, settings), games, count, window, free)
    return settings | {name: value for name, value in flow.items() if name in base}


def _width(config: Config, name: str, base: Any, count: int) -> Any:
    """Returns a size of the network. That of `init_from` may already be larger."""
    current = value_of(config, name)
    if name == "network.hidden_sizes":
        widths = [WIDTH.of(width, count) for width in base]
        return [*map(max, widths, current, strict=False), *current[len(widths) :]]
    if name.removeprefix("network.") in config.network.normalized_widths:
        return max(base * 2 ** round(count / STAGES_PER_DOUBLING), current)
    return max((BLOCKS if name == "network.num_blocks" else WIDTH).of(base, count), current)


def _learning(base: Settings, count: int) -> Settings:
    rules = {
        "learner.batch_size": lambda size: BATCH.of(size, count),
        "learner.learning_rate": lambda rate: round(rate * LEARNING_RATE_FACTOR**count, 6),
        "replay.capacity": lambda size: CAPACITY.of(size, count),
        "replay.samples_per_insert": lambda x: round(min(x * REUSE_FACTOR**count, MAX_REUSE), 2),
        "targets.discount": lambda x: round(1.0 - (1.0 - x) / HORIZON_FACTOR**count, 4),
        "env.ownership": lambda _: True,
    }
    return {name: rule(base[name]) for name, rule in rules.items() if base.get(name) is not None}


def _search(config: Config, base: Settings, stage: int, games: Games) -> Settings:
    """Spends the compute that the learner could not keep up with on deeper searches."""
    settings = Settings()
    if simulations := base.get("search.num_simulations"):
        reuse = min(REUSE_FACTOR ** max(stage - BASE_STAGE, 0), MAX_REUSE)
        deeper = min(round(simulations * Power.of(config).surplus * reuse), MAX_SIMULATIONS)
        settings["search.num_simulations"] = deeper
    if stage >= STRONG_STAGE and (moves := base.get("selfplay.max_opening_moves")):
        shorter = round(STRONG_OPENING_LENGTH * games.length)
        settings["selfplay.max_opening_moves"] = min(shorter, moves)
    return settings


def _more_games(config: Config, base: Settings, settings: Settings) -> Settings:
    """Lowers the replay ratio if `MAX_SIMULATIONS` would leave the workers idle."""
    ratio = base.get("replay.samples_per_insert")
    if ratio is None or settings.get("search.num_simulations") != MAX_SIMULATIONS:
        return {}
    depth = MAX_SIMULATIONS / base["search.num_simulations"]
    balanced = round(ratio * max(depth / Power.of(config).surplus, 1.0), 2)
    return {"replay.samples_per_insert": min(balanced, settings["replay.samples_per_insert"])}


def _same_reanalyze(base: Settings, settings: Settings) -> Settings:
    """Keeps the searches of reanalyze per sample of the learner, whose samples have multiplied."""
    share = base.get("reanalyze.max_share")
    ratio = base.get("replay.samples_per_insert")
    if share is None or ratio is None or settings["replay.samples_per_insert"] == ratio:
        return {}
    searches = share / (1.0 - share) * settings["replay.samples_per_insert"] / ratio
    return {"reanalyze.max_share": round(searches / (1.0 + searches), 4)}


def _long_run(config: Config, stage: int) -> Settings:
    """Returns the precision and the intervals of the stages after the base stage."""
    runtime = config.runtime
    is_concurrent = runtime.kind == "ray" or runtime.overlap
    fraction = CONCURRENT_EVALUATIONS if is_concurrent else BLOCKING_EVALUATIONS
    settings = LONG_RUN | SLOW_MOVES | {"evaluation.time_fraction": fraction}
    if hardware_of(config).gpus:  # recent ones are faster in bfloat16
        settings["learner.bfloat16"] = None
    if searching_gpus(config):
        settings["search.bfloat16"] = None
    elif stage >= SLOW_STAGE:
        settings["evaluation.games"] = min(config.evaluation.games, FEW_GAMES)
    return settings
