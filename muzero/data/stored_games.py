"""Reads the games in the replay buffer of another run's newest checkpoint."""

import re
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import asdict
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
import numpy.typing as npt

from muzero.checkpoint import CheckpointError, CheckpointManager
from muzero.config.environments import EnvConfig, OpenSpielConfig
from muzero.config.store import load_config
from muzero.data.accounting import Cause, Change, InvalidRecord
from muzero.data.episode import Episode, imitation_targets
from muzero.envs.base import EnvSpec
from muzero.envs.interface import saved_interface
from muzero.replay.episode import COLUMNS, UNKNOWN, Segment
from muzero.replay.policies import PolicyFormat
from muzero.replay.segments import head_length

Arrays = dict[str, npt.NDArray[Any]]

_MAY_DIFFER = {
    *("name", "interface", "num_stacked_frames", "max_episode_steps", "staggered", "turn_order"),
    *("reward_scale", "return_bounds", "stochastic", "vectorization", "max_restarts"),
}
"""Environment settings that do not change what a stored frame or action means."""
_IDENTITY = ("frame", "action", "reward", "behaviour_version")
"""Columns that are equal in all copies of a position, since reanalyze does not change them."""
_LEAST_OVERLAP = 2
"""Positions that consecutive segments share at least: one unroll step and one return step."""


class _Stored(NamedTuple):
    """A segment in a saved buffer."""

    arrays: Arrays
    row: int
    length: int
    first: int
    num_sampled: int

    def column(self, name: str, start: int, stop: int) -> npt.NDArray[Any]:
        """Returns positions `[start, stop)` of a column, wrapping around the end of the buffer."""
        return self.arrays[name].take(self.row + np.arange(start, stop), axis=0, mode="wrap")

    def identity(self, start: int, count: int) -> bytes:
        """Returns bytes that are equal for all copies of `count` positions from `start` on."""
        stop = min(start + count, self.length)
        return b"".join(self.column(name, start, stop).tobytes() for name in _IDENTITY)

    @property
    def end(self) -> int:
        """Index after the last sampled position."""
        return self.first + self.num_sampled

    @property
    def ends_episode(self) -> bool:
        """Whether the last position is a terminal move or the final state of a truncation."""
        return bool(self.column("turn", self.length - 1, self.length)[0] == 0)


def read_stored_games(
    path: Path, config: EnvConfig, spec: EnvSpec
) -> Iterator[Episode | InvalidRecord]:
    """Yields the stored episodes with their search targets, in this run's reward scale.

    Raises:
        ValueError: The run has no saved replay buffer, or its environment differs.
    """
    source = load_config(path).env
    drops_ownership = False
    if isinstance(source, OpenSpielConfig) and source.ownership and not spec.info_size:
        drops_ownership = True
        source.ownership = False
    _check_environment(path, source, config)
    scale = np.float32(_reward_scale(config) / _reward_scale(source))
    segments: list[_Stored] = []
    for arrays in _saved_buffers(path):
        if drops_ownership or "info" not in arrays:  # a buffer stores no empty column
            arrays["info"] = np.zeros((len(arrays["frame"]), 0), np.float32)
        _check_columns(path, arrays, spec)
        segments += [_Stored(arrays, *row) for row in arrays["segments"].tolist()]
    for number, chain in enumerate(_chains(segments), 1):
        yield _joined(chain, spec, scale, f"{path}, stored episode {number}")


def _reward_scale(config: EnvConfig) -> float:
    return getattr(config, "reward_scale", None) or 1.0


def _saved_buffers(path: Path) -> list[Arrays]:
    try:
        checkpoint = CheckpointManager(path / "checkpoints", owner=False).newest_valid()
        if checkpoint is None:
            raise ValueError(f"{path} has no intact checkpoint, so it has no stored games")
        names = [name for name in checkpoint.parts if re.fullmatch(r"replay(_\d+)?", name)]
        if not names:
            raise ValueError(
                f"{path} has no stored games: it is an exported agent, or was trained with "
                "replay.save_with_checkpoint=false. To start from its weights, use init_from="
            )
        return [checkpoint.arrays(name) for name in names]
    except CheckpointError as error:
        raise ValueError(str(error)) from error


def _settings(config: EnvConfig) -> dict[str, Any]:
    settings = {name: value for name, value in asdict(config).items() if name not in _MAY_DIFFER}
    if isinstance(config, OpenSpielConfig):  # defaults may be spelled out or not
        from muzero.envs.open_spiel.loading import load_game

        game = load_game(config)
        del settings["parameters"]
        settings["game"] = game.get_type().short_name
        settings |= {f"parameters.{key}": value for key, value in game.get_parameters().items()}
    return settings


def _check_environment(path: Path, source: EnvConfig, config: EnvConfig) -> None:
    theirs, ours = _settings(source), _settings(config)
    names = [name for name in ours if theirs.get(name) != ours[name]]
    names = [name for name in names if name in ("kind", "game", "id")][:1] or names
    if names:
        differences = "; ".join(
            f"env.{name} is {theirs.get(name)} there and {ours[name]} here" for name in names
        )
        raise ValueError(
            f"the games of {path} do not fit this run: {differences}. Use that run's settings"
        )
    before, now = saved_interface(source), saved_interface(config)
    for key in ("observation_space", "action_space", "channels_last", "normalization"):
        if key in before and key in now and before[key] != now[key]:
            raise ValueError(
                f"the games of {path} do not fit this run: they are stored with a different "
                f"{key.replace('_', ' ')} (env.interface). Remove that run from data.paths; if "
                "init_from names another run, env.interface=null uses the data's interface instead"
            )


def _check_columns(path: Path, arrays: Arrays, spec: EnvSpec) -> None:
    frame, action = arrays["frame"], arrays["action"]
    found = (frame.shape[1:], frame.dtype, action.shape[1:], arrays["legal"].shape[1])
    expected = (spec.frame_shape, spec.frame_dtype, spec.actions.shape, (spec.num_actions + 7) // 8)
    if found != expected or arrays["info"].shape[1] != spec.info_size:
        raise ValueError(
            f"the games of {path} do not fit this run: the environment has changed since. They "
            f"have frames of {frame.dtype}{list(frame.shape[1:])}; this run has frames of "
            f"{spec.frame_dtype}{list(spec.frame_shape)} and "
            f"{spec.actions.described(spec.num_actions)}"
        )


def _chains(segments: list[_Stored]) -> Iterator[list[_Stored]]:
    """Groups the segments into episodes, so that this run's targets can look further ahead.

    The buffer stores no episode ids. A segment's successor is the one whose first sampled positions
    equal its trailing context.
    """
    by_start: dict[int, dict[int, None]] = defaultdict(dict)  # ordered sets of indices
    for index, segment in enumerate(segments):
        if segment.first > 0 or not segment.column("starts_episode", 0, 1)[0]:
            by_start[hash(segment.identity(segment.first, _LEAST_OVERLAP))][index] = None
    successors: dict[int, int] = {}
    for index, segment in enumerate(segments):
        overlap = segment.length - segment.end
        if overlap < _LEAST_OVERLAP:
            continue
        context = segment.identity(segment.end, overlap)
        candidates = by_start[hash(segment.identity(segment.end, _LEAST_OVERLAP))]
        for other in candidates:
            if (
                other != index
                and segments[other].identity(segments[other].first, overlap) == context
            ):
                successors[index] = other
                del candidates[other]
                break
    continuations, used = set(successors.values()), set()
    # Continuations that remain after all beginnings form cycles of identical positions.
    for start in sorted(range(len(segments)), key=continuations.__contains__):
        chain: list[_Stored] = []
        at: int | None = start
        while at is not None and at not in used:
            used.add(at)
            chain.append(segments[at])
            at = successors.get(at)
        if chain:
            yield chain


def _joined(
    chain: list[_Stored], spec: EnvSpec, scale: np.float32, where: str
) -> Episode | InvalidRecord:
    """Returns the episode as one segment, unless no position has the context that it needs."""
    changes = set()
    head, last = chain[0], chain[-1]

    def column(name: str) -> npt.NDArray[Any]:
        return np.concatenate(
            [
                each.column(
                    name,
                    0 if each is head else each.first,
                    each.length if each is last else each.end,
                )
                for each in chain
            ]
        )

    columns = {name: column(name) for name in COLUMNS if name != "version"}
    length = len(columns["action"])
    columns["version"] = np.zeros(length, np.int32)
    columns["action"] = columns["action"].astype(spec.actions.dtype)
    columns["legal"] = np.unpackbits(columns["legal"], axis=1, count=spec.num_actions).view(
        np.bool_
    )
    columns["reward"] *= scale
    columns["root_value"] *= scale
    columns["behaviour"][:] = UNKNOWN
    width = columns["policy"].shape[1]
    if not spec.actions.is_row and width < spec.num_actions:
        columns["policy"] = PolicyFormat(spec.num_actions, width // 2).unpack(columns["policy"])
    elif width != spec.actions.target_size(spec.num_actions):
        columns["policy"] = imitation_targets(spec, columns["action"])  # other sample count
        columns["policy"][~columns["has_policy"]] = 0.0
        changes.add(Change.POLICY_REPLACED)
    # An episode that was still running is truncated, and bootstraps from its last search value.
    if not (last.ends_episode and columns["has_action"][-1]):
        for name in ("action", "reward", "turn", "policy", "has_policy", "has_action"):
            columns[name][-1] = 0
    if not last.ends_episode:
        changes.add(Change.END_MISSING)
    starts_episode = bool(head.column("starts_episode", 0, 1)[0])
    first = head.first if starts_episode else max(head.first, head_length(spec.num_stacked_frames))
    count = int(columns["has_action"].sum()) - first
    if count < 1:
        reason = "no position has both its history (env.num_stacked_frames) and a successor"
        return InvalidRecord(where, reason, Cause.FRAGMENT)
    if first > head.first:
        changes.add(Change.START_DROPPED)
    segment = Segment(**columns, first=first, count=count, starts_episode=starts_episode)
    return Episode(segment, lacks_final_value=False, where=where, changes=frozenset(changes))
