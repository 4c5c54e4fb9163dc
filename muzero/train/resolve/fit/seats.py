"""Chooses `algorithm=seats` for a game that needs it, and fits its sizes to the game."""

import logging
from collections.abc import Callable, Sequence
from dataclasses import replace

from muzero.config.environments import GymConfig
from muzero.config.schema import Config
from muzero.config.store import CONFIG_FILE, load_config
from muzero.config.validate import check
from muzero.envs.registry import make_spec, why_seats
from muzero.train.resolve.command import given_settings

logger = logging.getLogger(__name__)

LARGE_MOVE = 1_536
"""Numbers in a frame and a policy above which fewer moves are kept and processed at once."""
PETTINGZOO = {
    "selfplay.num_games": 64,
    "selfplay.segment_length": 48,
    "replay.samples_per_insert": 4.0,
    "targets.discount": 0.95,
    "evaluation.games": 50,
}
"""Its environments are far slower than the learner, and often end only at a time limit."""
_SCALED = {
    "selfplay.num_games": 4,
    "replay.capacity": 512,
    "replay.min_size": 64,
    "learner.batch_size": 32,
}
"""The settings that shrink for large moves, each with its lowest value."""


def choose_seats(
    config: Config, overrides: Sequence[str], recompose: Callable[[list[str]], Config]
) -> Config | None:
    """Returns the config for a game with seats, or None if the run has none.

    Args:
        config: Composed from `overrides`, which take precedence.
        recompose: Composes the config from additional overrides followed by `overrides`.
    """
    given = given_settings(overrides)
    if config.env.seats:
        reason: str | None = "env.seats is true"
    elif given.keys() & {"env.seats", "algorithm"}:
        return None
    else:
        reason = why_seats(config.env)
    if reason is None:
        return None
    if "network" in given and config.network.kind != "mlp":
        raise ValueError(
            f"network={given['network']}: {reason}, and games with seats support only network=mlp; "
            "network.hidden_sizes sets its widths"
        )
    settings: dict[str, object] = {"algorithm": "seats"}
    source = None if config.init_from is None else _source(config.init_from, config, settings)

    def composed() -> tuple[list[str], Config]:
        chosen = [f"{key}={value}" for key, value in settings.items() if key not in given]
        return chosen, recompose(chosen)

    if "debug" in given:
        settings["evaluation.num_simulations"] = 0
    elif isinstance(config.env, GymConfig):
        settings |= PETTINGZOO
    config = composed()[1]
    check(config)
    spec = make_spec(config.env)
    excess = (spec.frame_shape[0] + spec.num_actions) // LARGE_MOVE
    if excess > 0 and "debug" not in given:
        for name, lowest in _SCALED.items():
            section, _, leaf = name.partition(".")
            settings[name] = max(getattr(getattr(config, section), leaf) // (excess + 1), lowest)
    if (budget := config.replay.max_env_steps) is not None and "debug" not in given:
        # More steps would overfit the last few moves. At least half of all moves are trained on.
        num_steps = int(budget / 2 * config.replay.samples_per_insert / config.learner.batch_size)
        settings["learner.num_steps"] = max(num_steps, 1)
    chosen, config = composed()
    config = replace(config, init_from=source)
    if chosen:
        logger.info("Using %s: %s (see docs/seats.md)", " ".join(chosen), reason)
    return config


def _source(name: str, config: Config, settings: dict[str, object]) -> str:
    """Returns the directory of `init_from`, and adds the settings that shape its inputs."""
    from muzero.train.resolve.inheritance import source_folder  # slow to import

    folder = source_folder(name)
    env = load_config(folder).env if (folder / CONFIG_FILE).is_file() else None
    if env is not None and env.seats and env.name == config.env.name:
        settings["env.num_stacked_frames"] = env.num_stacked_frames
        if isinstance(env, GymConfig) and env.action_bins is not None:
            settings["env.action_bins"] = env.action_bins
    return str(folder)


def complete_seats(config: Config) -> Config:
    """Fills in the settings that a probe decides for other games; none applies to seats."""
    env, discount = config.env, config.targets.discount
    if isinstance(env, GymConfig):
        env = replace(
            env, action_repeat=1, reward_scale=1.0, stochastic=False, previous_action=False
        )
    return replace(
        config,
        env=env,
        network=replace(config.network, encoder=config.network.encoder or "flat"),
        targets=replace(config.targets, discount=1.0 if discount is None else discount),
        evaluation=replace(config.evaluation, num_simulations=0),
    )
