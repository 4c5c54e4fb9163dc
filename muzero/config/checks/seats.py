"""Checks of a run with `env.seats`, most of which keep hidden information hidden."""

from collections.abc import Iterator
from pathlib import Path

from muzero.config.schema import Config

_REQUIRED: dict[str, dict[str, object]] = {
    "the rules would show a seat the true state": {"search.dynamics": "learned"},
    "the agent samples its policy without a search": {
        "reanalyze.fresh_fraction": 0,
        "search.pipelined": False,
        "runtime.inference": "local",
    },
    "every seat has to play the current policy": {
        "selfplay.opening_fraction": 0,
        "selfplay.fork_fraction": 0,
        "selfplay.exploration": 0,
        "selfplay.epsilon": 0,
        "selfplay.held_action_rate": 0,
        "gatekeeping.interval": 0,
        "league.folder": None,
        "data.paths": [],
    },
    "returns are computed in self-play": {
        "targets.bootstrap": "search",
        "targets.correction": "none",
        "targets.imitation_weight": 0,
        "learner.consistency_loss_weight": 0,
        "learner.latent_loss_weight": 0,
        "learner.action_gradient_weight": 0,
    },
    "a seat's observation is used as it is": {
        "network.memory": "none",
        "env.encoding": "tensor",
        "env.frame_shape": None,
        "env.ownership": False,
        "env.afterstates": False,
        "env.normalize_observations": False,
        "env.previous_action": False,
        "env.info_keys": [],
    },
    "its adapters do not support that": {
        "env.action_repeat": 1,
        "env.reward_scale": 1,
        "env.vectorization": "sync",
        "env.max_restarts": 0,
        "env.staggered": False,
    },
}
"""The only supported value of each setting, by reason."""


def seat_problems(config: Config) -> Iterator[str]:
    """Yields a message for each setting that a game with seats does not support."""
    if not config.env.seats:
        return
    for reason, settings in _REQUIRED.items():
        for name, needed in settings.items():
            section, _, leaf = name.partition(".")
            value = getattr(getattr(config, section), leaf, None)
            if value is not None and value != needed:
                yield (
                    f"{name} is {value!r}, but in a game with seats {reason}; set it to "
                    f"{'null' if needed is None else str(needed).lower()}"
                )
    if config.evaluation.num_simulations:
        yield (
            f"evaluation.num_simulations is {config.evaluation.num_simulations}, but in a game "
            "with seats the agent samples its policy without a search; set it to 0"
        )
    for opponent in config.evaluation.opponents:
        if opponent != "random" and not Path(opponent).is_dir():
            yield (
                f"evaluation.opponents has {opponent!r}, which reads the true state of a game and "
                "would cheat in one with seats; use random or a run directory"
            )
    needed = config.selfplay.num_games * getattr(config.runtime, "num_replay_shards", 1)
    if config.replay.capacity < needed:
        yield (
            f"replay.capacity is {config.replay.capacity}, but a game with seats inserts one move "
            f"of all its games at once; set it to at least {needed}, or lower selfplay.num_games"
        )
