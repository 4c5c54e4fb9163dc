"""Steps `B` Gymnasium environments together, in this process or in one subprocess each.

Shapes: `B` environments, `A` actions, `*F` shape of one frame.
"""

import functools
import os
import signal
import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from multiprocessing import resource_tracker
from types import ModuleType
from typing import Any, NamedTuple

import numpy as np
import numpy.typing as npt
from gymnasium.vector import AsyncVectorEnv, AutoresetMode

from muzero.config.environments import GymConfig
from muzero.envs.actions import ActionArray
from muzero.envs.base import BoolArray, FloatArray, IntArray
from muzero.envs.gym.adapter import Row, make_row
from muzero.envs.gym.info import INFO
from muzero.envs.gym.registered import share_registration
from muzero.envs.gym.rules import StepResult
from muzero.envs.states import RunningEnv
from muzero.host.interrupt import deferring_stops
from muzero.host.second_process import leave_signals_to_parent

_GRACE_SECONDS = 30  # for the run to save and close its environments


Ends = tuple[npt.NDArray[np.float64], BoolArray, BoolArray, FloatArray | None]
"""Rewards, terminated flags and truncated flags of the last moves (each `[B]`), and their info."""


class Positions(NamedTuple):
    """Current positions of a batch. After a partial reset only the reset entries are valid."""

    frame: npt.NDArray[Any]
    """`[B, *F]` newest frame."""
    legal: BoolArray
    """`[B, A]`; all True where the environment gives no mask."""
    to_play: IntArray
    """`[B]` player to move."""


class LoopRows:
    """Runs all environments in this process, without automatic resets.

    This is a plain loop because gymnasium's SyncVectorEnv spends 4 us per environment and step on
    copies and info dictionaries, as much as a step of a cheap environment.
    """

    def __init__(self, config: GymConfig, batch_size: int, num_actions: int):
        """Raises ValueError if the environments cannot be created."""
        self._rows = [make_row(config, row, mixes_seeds=True) for row in range(batch_size)]
        self._all_legal = np.ones((batch_size, num_actions), np.bool_)
        self.step_row: Callable[[Row, Any], StepResult] = Row.step
        """Plays an action in one environment; a spot check of copies can take its place."""

    def reset(
        self, seeds: dict[int, int], replays: dict[int, list[Any]] | None = None
    ) -> Positions:
        """Resets the environments listed in `seeds`, then plays their actions in `replays`."""
        positions, options = self._positions(), {"replay": replays} if replays else None
        for row, seed in seeds.items():
            positions.frame[row], info = self._rows[row].reset(seed=seed, options=options)
            _write_info(positions, row, info)
        return positions

    def step(self, actions: ActionArray) -> tuple[Positions, Ends]:
        """Plays `actions[B]`."""
        positions, step, chosen = self._positions(), self.step_row, actions.tolist()
        if step is Row.step:
            step, chosen = Row.play, self._rows[0].actions.each_to_env(actions)
        frames, rewards, targets = positions.frame, [], []
        terminated, truncated = np.zeros((2, len(self._rows)), np.bool_)
        for row, env in enumerate(self._rows):
            frames[row], reward, is_terminated, is_truncated, info = step(env, chosen[row])
            rewards.append(reward)
            if is_terminated or is_truncated:
                terminated[row], truncated[row] = is_terminated, is_truncated
            if info:
                _write_info(positions, row, info)
                if INFO in info:
                    targets.append(info[INFO])
        stacked = np.stack(targets) if targets else None
        return positions, (np.array(rewards, np.float64), terminated, truncated, stacked)

    def successes(self) -> Sequence[float]:
        """Returns `Row.success` of each environment."""
        return [row.success() for row in self._rows]

    def states(self, rows: Sequence[int]) -> list[RunningEnv]:
        """Returns the live states of the environments at the indices `rows`."""
        return [self._rows[row].running() for row in rows]

    def close(self) -> None:
        """Closes the environments."""
        for row in self._rows:
            row.close()

    def _positions(self) -> Positions:
        num_rows, frames = len(self._rows), self._rows[0].frames
        return Positions(
            np.zeros((num_rows, *frames.frame_shape), frames.frame_dtype),
            self._all_legal.copy(),
            np.zeros(num_rows, np.int32),
        )


class _Workers(AsyncVectorEnv):
    """Processes that survive Ctrl-C during their imports. If one dies at the start, all end."""

    def __init__(self, *arguments: Any, **options: Any) -> None:
        resource_tracker.ensure_running()  # starting it later would unblock the signal
        self._mask = signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGINT})
        try:
            # Spawned processes inherit the mask. Forked ones could also inherit locks that the
            # threads of torch or numba hold.
            super().__init__(*arguments, **options, context="spawn")  # type: ignore[misc]
        except EOFError, OSError:
            for process in getattr(self, "processes", ()):
                if process.is_alive():
                    process.kill()
                    process.join()
            raise
        finally:
            signal.pthread_sigmask(signal.SIG_SETMASK, self._mask)

    def _check_spaces(self) -> None:
        """Gymnasium first waits for the processes here, which Ctrl-C must be able to end."""
        signal.pthread_sigmask(signal.SIG_SETMASK, self._mask)
        super()._check_spaces()


class AsyncRows:
    """Like `LoopRows`, with each environment in its own process.

    A stop request waits for each call, because Gymnasium cannot close half-read pipes.
    """

    def __init__(self, config: GymConfig, batch_size: int, num_actions: int):
        """Raises ValueError if the environments cannot be created."""
        share_registration(config)
        make = functools.partial(_make_in_subprocess, os.getpid(), config)
        with ExitStack() as started:
            with deferring_stops(), _without_main_script():
                self._envs = _Workers(
                    [functools.partial(make, row) for row in range(batch_size)],
                    autoreset_mode=AutoresetMode.DISABLED,
                )
                started.callback(self._envs.close)
            started.pop_all()
        self._num_actions = num_actions

    @deferring_stops()
    def reset(
        self, seeds: dict[int, int], replays: dict[int, list[Any]] | None = None
    ) -> Positions:
        """Resets the environments listed in `seeds`, then plays their actions in `replays`."""
        num_rows = self._envs.num_envs
        mask = np.zeros(num_rows, np.bool_)
        mask[list(seeds)] = True
        frame, infos = self._envs.reset(
            seed=[seeds.get(row) for row in range(num_rows)],
            options={"reset_mask": mask, "replay": replays or {}},
        )
        return self._positions(frame, infos)

    @deferring_stops()
    def step(self, actions: ActionArray) -> tuple[Positions, Ends]:
        """Plays `actions[B]`."""
        frame, reward, terminated, truncated, infos = self._envs.step(actions)
        return self._positions(frame, infos), (reward, terminated, truncated, infos.get(INFO))

    @deferring_stops()
    def successes(self) -> Sequence[float]:
        """Returns `Row.success` of each environment."""
        return self._envs.call("success")

    @deferring_stops()
    def close(self) -> None:
        """Closes the environments and ends their processes."""
        self._envs.close()

    def _positions(self, frame: npt.NDArray[Any], infos: dict[str, Any]) -> Positions:
        num_rows = self._envs.num_envs
        legal = np.ones((num_rows, self._num_actions), np.bool_)
        if "action_mask" in infos:
            legal[infos["_action_mask"]] = infos["action_mask"][infos["_action_mask"]]
        to_play = infos.get("to_play", np.zeros(num_rows)).astype(np.int32)
        return Positions(frame, legal, to_play)


@contextmanager
def _without_main_script() -> Iterator[None]:
    """Keeps multiprocessing from running the user's script again in each process that it starts.

    A script without a main guard would train once per process. Environments that the script
    defines reach the processes through `registration` instead.
    """
    main = sys.modules["__main__"]
    sys.modules["__main__"] = ModuleType("__main__")
    try:
        yield
    finally:
        sys.modules["__main__"] = main


def _make_in_subprocess(parent: int, config: GymConfig, index: int) -> Row:
    """Calls `make_row` in a subprocess. Gymnasium also calls it in the parent, for the spaces."""
    if os.getpid() != parent:
        leave_signals_to_parent(grace_seconds=_GRACE_SECONDS)
        signal.pthread_sigmask(signal.SIG_UNBLOCK, {signal.SIGINT})
    return make_row(config, index, mixes_seeds=True)


def _write_info(positions: Positions, row: int, info: dict[str, Any]) -> None:
    if "action_mask" in info:
        positions.legal[row] = info["action_mask"]
    if "to_play" in info:
        positions.to_play[row] = info["to_play"]
