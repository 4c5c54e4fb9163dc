"""Fits the games in flight and the replay window to each other. See docs/scaling.md."""

import math

from muzero.config.checks.single import value_of
from muzero.config.schema import Config
from muzero.envs.base import EnvSpec
from muzero.replay.storage import bytes_per_row
from muzero.runtime.hardware import hardware_of, num_workers, searching_gpus
from muzero.train.resolve.command import Command, Settings
from muzero.train.resolve.sizes import CAPACITY, size_level

WINDOW_PER_FLIGHT = 5
"""The window holds at least this many times the positions that workers have not sent yet."""
LENGTH_MARGIN = 1.35
"""Games differ in length, and a long one holds more positions for longer."""
FEWEST_GAMES = 8
"""Smaller batches would leave a worker's time to Python."""
GPU_GAMES = 256
STEPS_PER_GAME = 12_500
"""A budget gets further games only if each has this many steps, for several long episodes."""
CPU_SQUARES = 12_288
"""Larger batches are no faster on a CPU. The limit halves with each level, as the network grows."""
REPLAY_BYTES_PER_CORE = 125_000_000
MIN_REPLAY_BYTES = 1_000_000_000
MAX_REPLAY_BYTES = 16_000_000_000
FIRST_BATCHES = 8
"""Learning starts with at least this many batches of positions."""


def unsent_per_game(config: Config, game_length: float) -> float:
    """Returns the mean number of positions that a running game holds back."""
    in_segments = config.selfplay.segment_length / 2 + config.segment_tail
    return min(LENGTH_MARGIN * game_length / 2, in_segments)


def fit_data_flow(
    command: Command, spec: EnvSpec, game_length: float = math.inf, num_squares: int = 1
) -> Command:
    """Adds the games of each worker, and a window that is large compared with what they hold."""
    config = command.config
    if config.data.offline or "debug" in command.given:
        return command
    level = size_level(config)
    workers = num_workers(config)
    per_game = workers * unsent_per_game(config, game_length)
    keeps_all = config.replay.max_env_steps is not None or bool(command.trigger("window"))
    keeps_all |= bool(config.data.paths)  # a window would evict them
    capacity = config.replay.capacity
    window = capacity if keeps_all else round(capacity / CAPACITY.factor**level)
    if level:
        command = command.coupled("window") or command
        capacity = min(capacity, _affordable(config, spec))
        window = min(window, capacity)

    # A GPU needs large batches, and fills a large window quickly.
    allowed = max(capacity // 2, window) if _fills_gpu(config) else window
    games = min(allowed / WINDOW_PER_FLIGHT / per_game, _useful_games(config, num_squares))
    games = max(games // FEWEST_GAMES, 1) * FEWEST_GAMES
    if (budget := config.replay.max_env_steps) is not None:
        games = min(games, max(budget // (workers * STEPS_PER_GAME), config.selfplay.num_games))
    if games < config.selfplay.num_games or _fills_gpu(config):
        reason = f"each game holds back about {per_game / workers:.0f} positions"
        command = command.choose({"selfplay.num_games": int(games)}, reason)

    games = command.config.selfplay.num_games
    settings: Settings = {"replay.capacity": capacity}
    if not keeps_all:
        window = max(window, math.ceil(WINDOW_PER_FLIGHT * games * per_game))
        # Every worker's two leases widen the band within which the learner may run ahead.
        least = max(FIRST_BATCHES * config.learner.batch_size, 2 * workers * games)
        if level or workers > 1:
            settings["replay.min_size"] = max(config.replay.min_size, min(least, window))
            rows = math.ceil(window * _rows_per_position(config, game_length))
            settings["replay.capacity"] = max(capacity, rows)
        if level:
            settings["replay.min_window"] = max(window, config.replay.min_size)
    changed = {k: x for k, x in settings.items() if x != value_of(config, k)}
    return command.choose(changed, f"about {games * per_game:,.0f} positions are in flight")


def _fills_gpu(config: Config) -> bool:
    return searching_gpus(config) > 0.0 and size_level(config) > 0


def _useful_games(config: Config, num_squares: int) -> float:
    if _fills_gpu(config):
        return GPU_GAMES
    return float(CPU_SQUARES / num_squares / 2 ** size_level(config))


def _rows_per_position(config: Config, game_length: float) -> float:
    """Returns the rows that a position takes, with the context that segments repeat."""
    length = config.selfplay.segment_length
    context = config.segment_tail + config.env.num_stacked_frames - 1
    return 1.0 + (context / length if game_length > length else 0.1)


def _affordable(config: Config, spec: EnvSpec) -> int:
    """Returns the largest capacity that leaves room for its copies in checkpoints."""
    size = REPLAY_BYTES_PER_CORE * hardware_of(config).cores
    size = min(max(size, MIN_REPLAY_BYTES), MAX_REPLAY_BYTES)
    if config.runtime.memory_limit_gb is not None:
        size = min(size, int(config.runtime.memory_limit_gb * 1e9 / 4))
    return max(
        size // bytes_per_row(spec, config.replay.max_policy_actions), config.replay.min_size
    )
