"""Batched Atari games whose frames are their last two screens, without any preprocessing.

ale-py's vector environment can only pool those two, which blends the colours of moving sprites.

Shapes: `B` games, `H, W` screen size.
"""

import base64
import weakref
import zlib
from dataclasses import replace
from typing import Any

import numpy as np
import numpy.typing as npt
from ale_py import Action, ALEInterface, ALEState, LoggerMode, roms

from muzero.config.environments import AtariConfig
from muzero.envs import atari
from muzero.envs.adapter_checks import check_actions, check_batch_size
from muzero.envs.atari_episodes import AtariEpisodes
from muzero.envs.base import BoolArray, EnvSpec, TimeStep

_COUNTERS = ("num_steps", "num_game_steps")


class Emulator:
    """One game. It samples no-ops and sticky actions itself, since ale-py's states omit those."""

    def __init__(self, config: AtariConfig, seed: int, index: int) -> None:
        self._config = config
        self._rng = np.random.default_rng(np.random.SeedSequence(seed, spawn_key=(index,)))
        ALEInterface.setLoggerMode(LoggerMode.Error)
        self.ale = ALEInterface()
        self.ale.setInt("random_seed", int(self._rng.integers(2**31)))
        self.ale.setFloat("repeat_action_probability", 0.0)
        self.ale.loadROM(str(roms.get_rom_path(config.game)))
        is_full = config.full_action_space
        self.actions = self.ale.getLegalActionSet() if is_full else self.ale.getMinimalActionSet()
        self.screens = np.zeros((2, *self.ale.getScreenDims(), 3), np.uint8)
        self.start_game()

    def start_game(self) -> None:
        """Starts a game with a random number of no-ops."""
        self.ale.reset_game()
        for _ in range(self._rng.integers(self._config.noop_max + 1)):
            self.ale.act(Action.NOOP)
        self.screens[:] = self.ale.getScreenRGB()
        self.held_action = 0

    def play(self, action: int) -> float:
        """Plays an action for `frame_skip` frames, and returns the score."""
        stickiness = self._config.repeat_action_probability
        score = 0.0
        for frames_left in range(self._config.frame_skip, 0, -1):
            if self._config.frame_skip == 1:
                self.screens[0] = self.screens[1]
            if not stickiness or self._rng.random() >= stickiness:
                self.held_action = action
            score += self.ale.act(self.actions[self.held_action])
            if frames_left <= 2:
                self.ale.getScreenRGB(self.screens[-frames_left])
        return score

    def state(self) -> dict[str, Any]:
        """Returns the JSON for `restore`."""
        console: Any = self.ale.cloneState(include_rng=True).serialize()  # bytes, despite its stub
        return {
            "console": _to_text(console),
            "screens": _to_text(self.screens.tobytes()),
            "rng": self._rng.bit_generator.state,
            "held_action": self.held_action,
        }

    def restore(self, state: dict[str, Any]) -> None:
        """Restores the result of `state`."""
        console: Any = _from_text(state["console"])
        self.ale.restoreState(ALEState(console))
        self.screens.flat[:] = np.frombuffer(_from_text(state["screens"]), np.uint8)
        self._rng.bit_generator.state = state["rng"]
        self.held_action = state["held_action"]


def make_spec(config: AtariConfig) -> EnvSpec:
    """Returns the spec, with frames `[2, H, W, 3]`. Raises ValueError for an unknown game."""
    return replace(atari.make_spec(config), frame_shape=Emulator(config, 0, 0).screens.shape)


class AtariScreens:
    """`B` games of one ROM, with the episodes and rewards of `AtariEnv`."""

    def __init__(self, config: AtariConfig, batch_size: int) -> None:
        """Raises ValueError if there is no such game."""
        self.spec = make_spec(config)
        self.batch_size = batch_size
        self.emulators: list[Emulator] = []
        self._config = config
        self._release = weakref.finalize(self, self.emulators.clear)  # see `atari._release`
        self._episodes = AtariEpisodes(config, self.spec, batch_size)
        self._is_running = np.ones(batch_size, np.bool_)

    def reset(self, seed: int) -> TimeStep:
        """Starts a new game in every emulator."""
        self.emulators[:] = [Emulator(self._config, seed, row) for row in range(self.batch_size)]
        self._episodes.reset()
        self._is_running[:] = True
        return self._episodes.standing(self._frames())

    def step(self, actions: npt.NDArray[np.integer]) -> TimeStep:
        """Plays `actions[B]`, and restarts the games that ended."""
        check_actions(self.spec, self._episodes.legal, np.asarray(actions))
        score = np.zeros(self.batch_size, np.float32)
        is_over = np.zeros(self.batch_size, np.bool_)
        has_lost_life = np.zeros(self.batch_size, np.bool_)
        for row in np.flatnonzero(self._is_running):
            emulator = self.emulators[row]
            lives = emulator.ale.lives()
            score[row] = emulator.play(int(actions[row]))
            is_over[row] = emulator.ale.game_over()
            has_lost_life[row] = 0 < emulator.ale.lives() < lives
        return self._episodes.finish_step(
            score, is_over, has_lost_life, self._frames, self._start_games
        )

    def pause_games(self, rows: BoolArray) -> None:
        """Stops emulating the games where `rows[B]` is set."""
        self._is_running &= ~rows

    def state(self) -> dict[str, Any]:
        """Returns a snapshot of each emulator, whose size does not depend on the game's length."""
        states = [emulator.state() for emulator in self.emulators]
        for name in _COUNTERS:
            for state, count in zip(states, getattr(self._episodes, name).tolist(), strict=True):
                state[name] = count
        return {"emulators": states}

    def restore(self, state: dict[str, Any]) -> TimeStep:
        """Restores `state`. Raises ValueError for another batch size or an unreadable snapshot."""
        check_batch_size(self.spec, len(state["emulators"]), self.batch_size)
        self.reset(0)
        for name in _COUNTERS:
            getattr(self._episodes, name)[:] = [saved[name] for saved in state["emulators"]]
        try:
            for emulator, saved in zip(self.emulators, state["emulators"], strict=True):
                emulator.restore(saved)
        except (RuntimeError, SystemError) as error:
            raise ValueError(
                f"{self.spec.name}: the saved games cannot be read ({error}); restore them with "
                "the version of ale-py that they were saved with"
            ) from error
        return self._episodes.standing(self._frames())

    def close(self) -> None:
        """Frees the emulators."""
        self._release()

    def _start_games(self, rows: BoolArray) -> None:
        for row in np.flatnonzero(rows & self._is_running):
            self.emulators[row].start_game()

    def _frames(self) -> npt.NDArray[np.uint8]:
        return np.stack([emulator.screens for emulator in self.emulators])


def _to_text(data: bytes) -> str:
    return base64.b64encode(zlib.compress(data)).decode()


def _from_text(text: str) -> bytes:
    return zlib.decompress(base64.b64decode(text))
