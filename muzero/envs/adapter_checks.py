"""Checks of actions, turns and saved states that all environment adapters share.

Shapes: `B` games, `A` actions.
"""

import hashlib
from collections.abc import Callable
from typing import Any

import numpy as np
import numpy.typing as npt

from muzero.config.environments import EnvConfig
from muzero.envs.actions import ActionArray
from muzero.envs.base import BoolArray, EnvSpec, IntArray
from muzero.host.advice import with_advice

NUM_PROBE_GAMES = 32
"""Number of random games played to measure what a game does not declare."""
MAX_PROBE_STEPS = 2_000
"""Maximum length of such a game."""


def check_actions(spec: EnvSpec, legal: BoolArray, actions: ActionArray) -> None:
    """Raises ValueError unless `actions` (`[B]` or `[B, D]`) are legal under `legal` `[B, A]`."""
    form = spec.actions
    kinds, word = ("f", "numbers") if form.num_coordinates else ("iu", "integers")
    if actions.shape != (*legal.shape[:1], *form.shape) or actions.dtype.kind not in kinds:
        rows = f" rows of {form.shape[0]}" if form.is_row else ""
        raise ValueError(
            f"{spec.name}: actions must be {len(legal)}{rows} {word}, they are of shape "
            f"{actions.shape} and dtype {actions.dtype}"
        )
    valid = form.is_valid(legal, actions)
    if not valid.all():
        row = int(np.argmin(valid))
        allowed = "from -1 to 1" if form.num_coordinates else np.flatnonzero(legal[row]).tolist()
        raise ValueError(
            f"{spec.name}: action {actions[row]} is illegal in row {row}; legal: {allowed}"
        )


def resolve_turn_order(setting: str, num_players: int, repeats_turns: Callable[[], bool]) -> str:
    """Returns `single`, `alternating` or `repeated`.

    Args:
        repeats_turns: Returns whether a player moved twice in a row in random games.

    Raises:
        ValueError: `setting` (env.turn_order) contradicts those games.
    """
    if num_players == 1:
        return "single"
    if setting == "repeated":
        return "repeated"
    if not repeats_turns():
        return "alternating"
    if setting == "alternating":
        raise ValueError(
            "env.turn_order=alternating, but in this game a player may move twice in a row; "
            "set env.turn_order=repeated or auto"
        )
    return "repeated"


def check_turns(spec: EnvSpec, before: IntArray, after: IntArray, ended: BoolArray) -> None:
    """Raises ValueError if turns should alternate but a player moves again in an ongoing game."""
    if spec.turn_order != "alternating":
        return
    again = (after == before) & ~ended
    if again.any():
        error = ValueError(
            f"{spec.name}: player {after[np.argmax(again)]} is to move twice in a row, though "
            "env.turn_order says that turns alternate (inferred from random games if it is auto); "
            "set env.turn_order=repeated in a new run, which init_from= can give trained weights"
        )
        raise with_advice(error, "env.turn_order=repeated")


def check_batch_size(spec: EnvSpec, saved: int, batch_size: int) -> None:
    """Raises ValueError if a saved state has a different batch size."""
    if saved != batch_size:
        raise ValueError(
            f"{spec.name}: the saved state has {saved} games, this environment has {batch_size}; "
            "restore it with the number of games that it was saved with"
        )


def steps_at_start(config: EnvConfig, limit: int | None, batch_size: int) -> npt.NDArray[np.int64]:
    """Returns the `[B]` initial step counts of the first episodes.

    They are spread evenly up to `limit` with `env.staggered`, and zero otherwise.
    """
    if not config.staggered or limit is None:
        return np.zeros(batch_size, np.int64)
    return np.arange(batch_size, dtype=np.int64) * limit // batch_size


def digests(frames: npt.NDArray[Any]) -> list[str]:
    """Returns a digest of each frame in `frames[B, *F]`, to verify a restored state."""
    return [hashlib.blake2b(frame.tobytes(), digest_size=8).hexdigest() for frame in frames]
