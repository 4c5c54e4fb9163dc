"""The saved state of self-play when its unfinished episodes cannot be part of a checkpoint."""

from dataclasses import asdict
from typing import Any

import numpy as np

from muzero.checkpoint import Checkpoint
from muzero.config.schema import Config
from muzero.runtime.assembly.seeds import Role, role_seed
from muzero.selfplay import Totals


def first_games(checkpoint: Checkpoint) -> dict[str, Any]:
    """Returns the JSON of a local run's self-play, or of the first group of a fleet's first worker.

    These two write the same files of a league. The result is empty if that worker was not saved.
    """
    state = checkpoint.json("selfplay_state") if "selfplay_state" in checkpoint.parts else {}
    games: dict[str, Any] = state.get("groups", [state])[0]
    return games


def without_episodes(
    state: dict[str, Any], config: Config, totals: Totals, *branch: int
) -> dict[str, Any]:
    """Returns the JSON from which `SelfPlay.restore` starts new episodes.

    Args:
        state: The latest known JSON of self-play, or an empty dict. Its league and its best episode
            are kept.
        totals: The run's counters. They select the seed, so that no earlier episode is repeated.
        branch: In a fleet, the indices of the worker and of its group of environments.
    """
    seed = role_seed(config, Role.SELFPLAY, totals.env_steps, *branch)
    return {
        "sums": {},
        **{name: value for name, value in state.items() if name != "env"},
        "rng": np.random.default_rng(seed).bit_generator.state,
        "totals": asdict(totals),
    }
