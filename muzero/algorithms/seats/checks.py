"""Checks of a run with `env.seats`, most of which keep hidden information hidden."""

from collections.abc import Iterator
from pathlib import Path

from muzero.config.checks.model import Unused
from muzero.config.checks.problem import Problem
from muzero.config.schema import Config

REQUIRED: dict[str, dict[str, object]] = {
    "every seat has to play the current policy": {
        "selfplay.opening_fraction": 0,
        "selfplay.fork_fraction": 0,
        "selfplay.epsilon": 0,
        "selfplay.held_action_rate": 0,
        "gatekeeping.interval": 0,
    },
    "with seats, returns are computed in self-play": {
        "targets.bootstrap": "search",
        "targets.correction": "none",
        "targets.imitation_weight": 0,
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
    "the adapters of seats do not support that": {
        "env.action_repeat": 1,
        "env.reward_scale": 1,
        "env.vectorization": "sync",
        "env.max_restarts": 0,
        "env.staggered": False,
    },
}
"""The only supported value of each setting, by reason."""
_IGNORED = (
    *("search.num_simulations", "selfplay.num_simulations", "selfplay.reuse_subtree"),
    *("network.latent_size", "network.norm", "network.entropy_bonus", "learner.value_loss"),
    *("learner.num_unroll_steps", "targets.td_steps", "evaluation.max_opening_moves"),
)


def unused(config: Config) -> Unused:
    """Yields the settings that have no effect, with the reason."""
    yield _IGNORED, "env.seats is true, which uses neither a search nor a latent model"


def problems(config: Config) -> Iterator[Problem]:
    """Yields each opponent that would cheat, and for too small a buffer."""
    for opponent in config.evaluation.opponents:
        if opponent != "random" and not Path(opponent).is_dir():
            yield Problem(
                "evaluation.opponents",
                f"has {opponent!r}, which reads the true state of a game and would cheat in one "
                "with seats",
                "use random or a run directory",
            )
    needed = config.selfplay.num_games * getattr(config.runtime, "num_replay_shards", 1)
    if config.replay.capacity < needed:
        yield Problem(
            "replay.capacity",
            f"is {config.replay.capacity}, but a game with seats inserts one move of all its "
            "games at once",
            f"set it to at least {needed}, or lower selfplay.num_games",
        )
