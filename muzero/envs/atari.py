"""Batched Atari games on ale-py's vector environment, which steps them in C++ threads.

Shapes: `B` games, `A` actions, `*F` shape of one frame.
"""

import difflib
import logging
import weakref
from typing import Any

import numpy as np
import numpy.typing as npt
from ale_py import ALEInterface, LoggerMode, roms
from ale_py.vector_env import AtariVectorEnv
from gymnasium.vector import AutoresetMode
from numpy.random import SeedSequence

from muzero.config.environments import AtariConfig
from muzero.envs.adapter_checks import check_actions, check_batch_size, digests
from muzero.envs.atari_episodes import AtariEpisodes, max_game_steps
from muzero.envs.base import BoolArray, EnvSpec, TimeStep

__all__ = ["AtariEnv", "make_spec"]

_NO_LIMIT = 2**30
# A seeded reset reloads the ROM, which takes 0.1 s, as long as several hundred steps. An emulator
# is therefore reseeded only at the first game that starts at least this many steps after its last
# seeding. In between, its random generators keep running across games.
_RESEED_STEPS = 5_000
_LONGEST_REPLAY = 6_000
"""Most steps replayed to restore a game. For 64 games this takes 90 s on two cores."""
_logger = logging.getLogger(__name__)


def make_spec(config: AtariConfig) -> EnvSpec:
    """Returns the spec of the configured game. Raises ValueError if it does not exist."""
    env = _make(config, 1)
    try:
        return _spec(config, env)
    finally:
        _release([env])


class AtariEnv:
    """`B` games of one ROM.

    Each emulator's seed derives from the seed of `reset`, its index and the number of times it has
    been seeded. `score` is the raw game reward; `reward` is clipped if `clip_reward` is set. With
    `episodic_life`, losing a life terminates the episode and the next one continues the same game.
    """

    def __init__(
        self, config: AtariConfig, batch_size: int, *, pausable: bool = False, is_raw: bool = False
    ):
        """Raises ValueError if there is no such game.

        Args:
            pausable: Gives each game its own vector environment and thread, because ale-py cannot
                step only some games of one. The games are the same, and `pause_games` saves time.
            is_raw: Whether a frame is the last screen as it is, without resizing or pooling.
        """
        size = 1 if pausable else batch_size
        self._groups = [
            (slice(x, x + size), _make(config, size, is_raw=is_raw))
            for x in range(0, batch_size, size)
        ]
        envs = [env for _, env in self._groups]
        self._release = weakref.finalize(self, _release, envs)  # also runs at exit
        self.spec = _spec(config, envs[0])
        self.action_names = [action.name.lower() for action in envs[0].ale.get_action_set()]
        self._running = self._groups
        self.batch_size = batch_size
        self._config = config
        self._episodes = AtariEpisodes(config, self.spec, batch_size)
        self._seed = 0
        self._seedings = np.zeros(batch_size, np.int64)
        # Per emulator since its last seeding: the actions, and the action count at each game start.
        self._actions: list[list[int]] = [[] for _ in range(batch_size)]
        self._starts: list[list[int]] = [[] for _ in range(batch_size)]
        self._lives = np.zeros(batch_size, np.int64)
        self._frame = np.zeros((batch_size, *self.spec.frame_shape), np.uint8)

    def reset(self, seed: int) -> TimeStep:
        """Starts a new game in every emulator."""
        self._seed, self._running = seed, self._groups
        self._seedings[:] = 0
        self._episodes.reset()
        self._actions = [[] for _ in range(self.batch_size)]
        self._starts = [[] for _ in range(self.batch_size)]
        self._begin(seeded=np.ones(self.batch_size, np.bool_))
        return self._episodes.standing(self._frame)

    def step(self, actions: npt.NDArray[np.integer]) -> TimeStep:
        """Plays `actions[B]` for `frame_skip` frames each and restarts the games that ended.

        Raises ValueError for an action that is out of range.
        """
        actions = np.asarray(actions)
        check_actions(self.spec, self._episodes.legal, actions)
        score, over, life_lost = self._play(actions)
        for played, action in zip(self._actions, actions.tolist(), strict=True):
            played.append(action)
        return self._episodes.finish_step(
            score, over, life_lost, self._frame.copy, self._start_games
        )

    def pause_games(self, rows: BoolArray) -> None:
        """Stops emulating the games where `rows[B]` is set; without `pausable`, only if all are."""
        self._running = [(own, env) for own, env in self._running if not rows[own].all()]

    def state(self) -> dict[str, Any]:
        """Returns the seed, and each game's actions since seeding and frame digest."""
        return {
            "seed": self._seed,
            "seedings": self._seedings.tolist(),
            "actions": [list(actions) for actions in self._actions],
            "starts": [list(starts) for starts in self._starts],
            "num_steps": self._episodes.num_steps.tolist(),
            "num_game_steps": self._episodes.num_game_steps.tolist(),
            "digests": digests(self._frame),
        }

    def restore(self, state: dict[str, Any]) -> TimeStep:
        """Restores `state` by replaying its actions in all emulators at once.

        Raises:
            ValueError: The replay would take too long, the batch size differs, or the replayed
                frames do not match the saved digests.
        """
        check_batch_size(self.spec, len(state["actions"]), self.batch_size)
        longest = max(map(len, state["actions"]))
        if longest > _LONGEST_REPLAY:
            raise ValueError(
                f"{self.spec.name}: {longest:,} moves would have to be replayed, which takes "
                "minutes"
            )
        self._seed, self._running = state["seed"], self._groups
        self._seedings[:] = state["seedings"]
        self._episodes.num_steps[:] = state["num_steps"]
        self._episodes.num_game_steps[:] = state["num_game_steps"]
        self._actions = [list(actions) for actions in state["actions"]]
        self._starts = [list(starts) for starts in state["starts"]]
        self._replay()
        if digests(self._frame) != state["digests"]:
            raise ValueError(
                f"{self.spec.name}: the saved games turned out differently when replayed; restore "
                "them with the version of ale-py and the env settings that they were saved with"
            )
        return self._episodes.standing(self._frame)

    def close(self) -> None:
        """Frees the emulators and stops their threads."""
        self._release()

    def _replay(self) -> None:
        lengths = np.array([len(actions) for actions in self._actions])
        num_steps = int(lengths.max())
        _logger.info(
            "%s: replaying %d steps to restore %d games",
            self.spec.name,
            num_steps,
            self.batch_size,
        )
        # The vector environment steps all emulators at once. To make them finish together, those
        # with fewer actions play action 0 until it is time to seed them.
        self._begin(seeded=np.ones(self.batch_size, np.bool_))
        for step in range(num_steps + 1):
            played = step - num_steps + lengths
            starts = zip(played.tolist(), self._starts, strict=True)
            self._begin(
                seeded=(played == 0), unseeded=np.array([count in marks for count, marks in starts])
            )
            if step < num_steps:
                moves = zip(played.tolist(), self._actions, strict=True)
                self._play(np.array([row[count] if count >= 0 else 0 for count, row in moves]))

    def _start_games(self, rows: BoolArray) -> None:
        """Starts new games where `rows[B]` is set, reseeding the emulators that are due."""
        seeded = rows & (np.array([len(actions) for actions in self._actions]) >= _RESEED_STEPS)
        self._seedings[seeded] += 1
        for row in np.flatnonzero(rows):
            if seeded[row]:
                self._actions[row], self._starts[row] = [], []
            else:
                self._starts[row].append(len(self._actions[row]))
        self._begin(seeded=seeded, unseeded=rows & ~seeded)

    def _begin(self, *, seeded: BoolArray, unseeded: BoolArray | None = None) -> None:
        """Resets the games selected by `seeded[B]` or `unseeded[B]`."""
        rows = seeded if unseeded is None else seeded | unseeded
        if not rows.any():
            return
        # Seeds have 31 bits because they are C++ ints; -1 keeps an emulator's generators running.
        seeds = np.array(
            [
                SeedSequence(self._seed, spawn_key=(row, int(self._seedings[row]))).generate_state(
                    1
                )[0]
                >> 1
                if seeded[row]
                else -1
                for row in range(self.batch_size)
            ],
            np.int64,
        )
        for own, env in self._running:
            if (mask := rows[own]).any():
                self._store(own, *env.reset(seed=seeds[own][mask], options={"reset_mask": mask}))

    def _play(
        self, actions: npt.NDArray[np.integer]
    ) -> tuple[npt.NDArray[np.float32], BoolArray, BoolArray]:
        """Steps the unpaused games. Returns the score, game over and life lost, each `[B]`."""
        lives = self._lives.copy()
        score, over = np.zeros(self.batch_size, np.float32), np.zeros(self.batch_size, np.bool_)
        for own, env in self._running:  # all start before any is awaited, to run in parallel
            env.send(actions[own].astype(np.int64))
        for own, env in self._running:
            observation, score[own], over[own], _, info = env.recv()
            self._store(own, observation, info)
        return score, over, (self._lives < lives) & (self._lives > 0)

    def _store(self, rows: slice, observation: npt.NDArray[np.uint8], info: dict[str, Any]) -> None:
        frame, is_gray = observation[:, 0], self._config.grayscale
        self._frame[rows] = frame[:, None] if is_gray else frame.transpose(0, 3, 1, 2)
        self._lives[rows] = info["lives"]


def _make(config: AtariConfig, batch_size: int, *, is_raw: bool = False) -> AtariVectorEnv:
    games = roms.get_all_rom_ids()
    if config.game not in games:
        close = difflib.get_close_matches(config.game, games, n=3)
        hint = f"; did you mean {', '.join(close)}?" if close else ""
        raise ValueError(f"env.game={config.game} is not a game of ale-py{hint}")
    height, width = _screen_size(config.game) if is_raw else (config.screen_size,) * 2
    return AtariVectorEnv(
        config.game,
        batch_size,
        # This class resets finished games itself, before this mode would. ale-py's same-step mode
        # costs a second observation, and its truncation returns a final frame that is mixed with
        # the previous frame.
        autoreset_mode=AutoresetMode.NEXT_STEP,
        max_num_frames_per_episode=_NO_LIMIT,
        img_height=height,
        img_width=width,
        grayscale=config.grayscale,
        stack_num=1,
        frameskip=config.frame_skip,
        maxpool=config.frame_skip > 1 and not is_raw,
        noop_max=config.noop_max + 1,  # ale-py's bound is exclusive
        repeat_action_probability=config.repeat_action_probability,
        full_action_space=config.full_action_space,
        # ale-py's episodic life restarts the whole game after every lost life.
        episodic_life=False,
        reward_clipping=False,
        use_fire_reset=False,
    )


def _screen_size(game: str) -> tuple[int, int]:
    ALEInterface.setLoggerMode(LoggerMode.Error)
    emulator = ALEInterface()
    emulator.loadROM(str(roms.get_rom_path(game)))
    height, width = emulator.getScreenDims()
    return height, width


def _release(envs: list[AtariVectorEnv]) -> None:
    """Frees the native emulators, which ale-py's `close` leaves to the garbage collector.

    The trainer skips the final collection at exit, and nanobind reports live objects as leaked.
    """
    for env in envs:
        env.close()
        del env.ale


def _spec(config: AtariConfig, env: AtariVectorEnv) -> EnvSpec:
    game_steps = max_game_steps(config)
    sides = (env.single_observation_space.shape or ())[1:3]
    return EnvSpec(
        name=config.name,
        frame_shape=(1 if config.grayscale else 3, *sides),
        frame_dtype=np.dtype(np.uint8),
        observation_scale=1.0 / 255.0,
        num_stacked_frames=config.num_stacked_frames,
        num_actions=len(env.ale.get_action_set()),
        max_episode_steps=min(config.max_episode_steps or game_steps, game_steps),
    )
