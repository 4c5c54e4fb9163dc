"""Adapts one Gymnasium environment to the trainer's frames and actions.

Shapes: `A` actions, `*F` shape of one frame.
"""

import contextlib
import logging
import math
from collections.abc import Callable
from dataclasses import replace
from typing import Any

import gymnasium
import numpy as np
import numpy.typing as npt
from gymnasium.spaces import flatdim

from muzero.config.environments import JOINT_MASKS, GymConfig
from muzero.envs.base import IS_ALLOWED, BoolArray, check_size
from muzero.envs.gym.actions import MOST_JOINT, GymActions
from muzero.envs.gym.creation import describe_error, make_gym
from muzero.envs.gym.frames import MASK, leaves_of
from muzero.envs.gym.generators import SeedMixer
from muzero.envs.gym.info import INFO, InfoReader, NotFinite, success_of
from muzero.envs.gym.masks import METHOD, MISSING_MASK
from muzero.envs.gym.minatar import is_minatar
from muzero.envs.gym.parts import encode_action, make_frames
from muzero.envs.gym.running_statistics import running_statistics
from muzero.envs.gym.spaces import SpaceChanges, describe_space, key_order
from muzero.envs.interface import changed_error, changed_warning, reading_interface, saved_interface
from muzero.envs.states import RunningEnv
from muzero.host.advice import with_advice

Observation = npt.NDArray[Any]
Info = dict[str, Any]
JOINT_MASK = "joint_mask"
"""Entry of `env.interface`; see `MOST_JOINT`."""
_OLD_GYM = (
    "uses the old Gym API: reset(seed=None, options=None) must return (observation, info), and "
    "step(action) (observation, reward, terminated, truncated, info); change the class, or wrap it "
    "with shimmy (pip install 'shimmy[gym-v21]')"
)
_OLD_GYM_ERRORS = (
    "unexpected keyword argument 'seed'",
    "unexpected keyword argument 'options'",
    "not enough values to unpack (expected 5, got 4)",
)
_PLAYER_NUMBERS = (
    "must be 0 or 1. Give two players these numbers, and a single player 0. For three or more "
    "players, write the game as a PettingZoo environment, which trains with seats"
)
_NUMBERS = (float, int, np.floating, np.integer)
_LARGEST_REWARD = float(np.finfo(np.float32).max)
_logger = logging.getLogger(__name__)


def make_row(config: GymConfig, index: int = 0, *, mixes_seeds: bool = False) -> "Row":
    """Creates environment `index` of a batch. Raises ValueError if it fails or is unsupported.

    Args:
        mixes_seeds: Whether `reset` applies a `SeedMixer`.
    """
    env = make_gym(config)
    try:
        return Row(env, config, index, mixes_seeds=mixes_seeds)
    except ValueError:
        env.close()
        raise


class Row(gymnasium.Wrapper[Observation, Any, Any, Any]):
    """Wraps `env` to return frames `[*F]`, take the trainer's actions and validate its results.

    `info` keeps two entries if the environment provides them: `action_mask` (`[A]` bool) and
    `to_play` (0 or 1). The mask may also come from the observation or from an `action_masks`
    method. `step` adds the values of `env.info_keys`.

    If the environment raises an error or returns NaN or infinity, and `env.max_restarts` allows
    it, the episode is truncated and the environment is created again.
    """

    def __init__(
        self,
        env: gymnasium.Env[Any, Any],
        config: GymConfig,
        index: int,
        *,
        mixes_seeds: bool = False,
    ):
        """Raises ValueError if the spaces of `env` are not supported."""
        super().__init__(env)
        for name in ("action_space", "observation_space"):
            if getattr(env, name, None) is None:
                raise ValueError(
                    f"env.id={config.id} has no {name}: set self.{name} in its __init__ to one of "
                    "gymnasium.spaces"
                )
        self.name = config.id
        self._mixer = SeedMixer(env) if mixes_seeds else None
        self.warnings: list[str] = []
        """The value of `EnvSpec.warnings`."""
        observation_space, action_space = self._trained_spaces(config)
        self.actions = GymActions(config.id, action_space, config.action_bins)
        self._counts_many = self._has_wide_joint_mask(config)
        if self._counts_many:
            bins = config.action_bins
            self.actions = GymActions(config.id, action_space, bins, most_counted=MOST_JOINT)
        self.num_actions = self.actions.num_actions
        masks = self.actions.masks
        masks.layout = config.mask_layout
        masks.prefers_joint = JOINT_MASKS in config.compatibility
        masks.warns = index == 0  # warn once per batch
        masks.is_reordered = key_order(action_space) != key_order(env.action_space)
        if config.interface is None:  # the converters take many times the memory of a frame
            sizes = [flatdim(part) for _, part in leaves_of(config.id, observation_space)]
            check_size(config.id, sum(sizes))
        self.frames = make_frames(
            observation_space, action_space, config, channels_last=is_minatar(env)
        )
        is_bytes = self.frames.frame_dtype == np.uint8
        self.observation_space = gymnasium.spaces.Box(
            0 if is_bytes else -np.inf,
            255 if is_bytes else np.inf,
            self.frames.frame_shape,
            dtype=self.frames.frame_dtype,
        )
        self.action_space = self.actions.own_space
        self._config, self._index = config, index
        self._two_players = config.num_players == 2
        self._restarts = 0
        self._seed: int | None = None
        self._num_steps = 0
        self._previous_action: Observation | None = None
        self._has_masks = False
        self._has_only_frames = False  # steps then skip the search for masks and players
        # Otherwise only batches use this row, and they check all of their rows in one call.
        self._checks_values = config.max_restarts > 0 or self._two_players
        self._now: tuple[Observation, Info]
        self.unconverted: tuple[Any, Info]
        """The latest observation and `info` of a two-player game, as it returned them."""
        self._find_masks()
        self.info_reader: InfoReader | None = None
        """Reads `env.info_keys`; None if there are none."""
        self._last_info: Info | None = None
        self.info_reader = self._make_info_reader(config)

    def _has_wide_joint_mask(self, config: GymConfig) -> bool:
        """Whether a mask lists combinations of choices that would otherwise not be counted."""
        size = math.prod(self.actions.form.choices)
        if not self.actions.form.choices or size > MOST_JOINT:
            return False
        if saved := saved_interface(config):
            return bool(saved.get(JOINT_MASK))
        self._find_masks()
        try:
            _, mask = self._mask(*self.env.reset(seed=0), ended=False, terminated=False)
        except Exception:  # the first real reset explains it
            return False
        return isinstance(mask, np.ndarray | list) and np.asarray(mask, object).size == size

    def _make_info_reader(self, config: GymConfig) -> InfoReader | None:
        """Uses the saved shapes of the entries, or else plays one step to find them."""
        saved = saved_interface(config)
        if saved:
            with reading_interface():
                shapes = tuple((key, tuple(shape)) for key, shape in saved.get("info_shapes", ()))
            if (keys := [key for key, _ in shapes]) != list(config.info_keys):
                raise ValueError(
                    f"env.info_keys={list(config.info_keys)}, but the run was started with {keys}; "
                    "restore that value, or start a new run"
                )
            return InfoReader(self.name, shapes) if shapes else None
        if not config.info_keys:
            return None
        rng, everything = np.random.default_rng(0), np.ones(self.num_actions, np.bool_)
        while self._last_info is None:  # repeats only after an error that env.max_restarts allows
            _, info = self.reset(seed=self._restarts)
            self.step(self.actions.form.random_move(info.get(MASK, everything), rng))
        return InfoReader.from_example(self.name, config.info_keys, self._last_info)

    def describe(self) -> dict[str, Any]:
        """Returns the entries of `env.interface` that describe this environment."""
        entries: dict[str, Any] = {
            "observation_space": describe_space(self.env.observation_space),
            "action_space": describe_space(self.env.action_space),
            "action_meanings": self._action_meanings(),
            "channels_last": self.frames.channels_last,
            "time_limit": self._time_limit,
        }
        if self._counts_many:
            entries[JOINT_MASK] = True
        if self.info_reader is not None:
            entries["info_shapes"] = self.info_reader.shapes
        return entries

    def _trained_spaces(self, config: GymConfig) -> tuple[Any, Any]:
        """The saved observation and action spaces, or the current ones if none were saved."""
        env, saved = self.env, saved_interface(config)
        if not saved:
            self.warnings += running_statistics(env)
            return env.observation_space, env.action_space
        changes = SpaceChanges(errors=running_statistics(env))
        meanings = self._action_meanings()
        with reading_interface():
            observations = changes.restore(
                saved["observation_space"], env.observation_space, "observation"
            )
            actions = changes.restore(saved["action_space"], env.action_space, "action")
            if meanings and saved["action_meanings"] not in (None, meanings):
                changes.errors.append(
                    f"the actions meant {saved['action_meanings']} and now mean {meanings}"
                )
            if saved["time_limit"] != self._time_limit:
                changes.warnings.append(
                    f"the time limit was {saved['time_limit']} and is now {self._time_limit}"
                )
        if changes.errors:
            frames = make_frames(
                env.observation_space, env.action_space, replace(config, interface=None)
            )
            channels, *board = frames.frame_shape
            num_actions = GymActions(config.id, env.action_space, config.action_bins).num_actions
            shape = (channels * config.num_stacked_frames, *board)
            raise changed_error(config, changes.errors, shape, num_actions)
        self.warnings += map(changed_warning, changes.warnings)
        return observations, actions

    def _action_meanings(self) -> list[str] | None:
        meanings = getattr(self.env.unwrapped, "get_action_meanings", None)
        return None if meanings is None else list(map(str, meanings()))

    @property
    def _time_limit(self) -> int | None:
        """The registered limit, in the environment's own steps."""
        limit = None if self.env.spec is None else self.env.spec.max_episode_steps
        return None if limit is None else int(limit)

    @property
    def max_episode_steps(self) -> int | None:
        """The environment's time limit in agent steps, after action repeat; None if it has none."""
        limit = self._time_limit
        return None if limit is None else -(-limit // (self._config.action_repeat or 1))

    def reset(
        self, *, seed: int | None = None, options: dict[str, Any] | None = None
    ) -> tuple[Observation, Info]:
        """Starts an episode, then plays the actions in `options["replay"][index]`, if any.

        Raises:
            ValueError: The environment returns invalid data, or the replayed episode ends early.
        """
        self._seed, self._num_steps, self._previous_action = seed, 0, None
        is_retry = False
        while not self._try_reset(self._seed):
            if is_retry and self._seed is not None:  # the seed itself may cause the fault
                self._seed += 1
            is_retry = True
        for action in options.get("replay", {}).get(self._index, ()) if options else ():
            _, _, terminated, truncated, _ = self.step(action)
            if terminated or truncated:
                raise ValueError(not_deterministic(self.name, "a replayed episode ended early"))
        return self._now

    def _try_reset(self, seed: int | None) -> bool:
        """Returns False if the environment failed, and was created again."""
        if self._mixer is not None:
            self._mixer.mix(seed)
        try:
            answer = self.env.reset(seed=seed)
        except Exception as error:
            self._restart(error, "reset")
            return False
        if not (isinstance(answer, tuple) and len(answer) == 2 and isinstance(answer[1], dict)):
            raise ValueError(f"{self.name} {_OLD_GYM}")
        try:
            self._now = self._read(*answer, ended=False, terminated=False)
        except NotFinite as error:
            self._restart(error, "reset")
            return False
        self._has_only_frames = not (
            self._has_masks
            or self._masks is not None
            or self._checks_values
            or self._config.info_keys
            or isinstance(answer[0], dict)
        )
        return True

    def step(self, action: Any) -> tuple[Observation, float, bool, bool, Info]:
        """Plays one of the trainer's actions. Raises ValueError if the result is invalid."""
        return self.play(self.actions.to_env(action))

    def play(self, action: Any) -> tuple[Observation, float, bool, bool, Info]:
        """Like `step`, for an action of the environment's own space."""
        if self._config.previous_action:
            self._previous_action = encode_action(self.actions.space, action)
        try:
            answer = self.env.step(action)
        except Exception as error:
            return self._abandon(error, action)
        if not (isinstance(answer, tuple) and len(answer) == 5 and isinstance(answer[4], dict)):
            raise ValueError(f"{self.name} {_OLD_GYM}")
        observation, reward, terminated, truncated, info = answer
        terminated, truncated = bool(terminated), bool(truncated)
        self._num_steps += 1
        self._last_info = info
        if self._has_only_frames and not (MASK in info or "to_play" in info):
            kept: Info = {}
            frame = self.frames.frame(observation, 0, self._previous_action)
            self._now = frame, kept
            reward = reward if type(reward) is float else self._reward(reward)
            return frame, reward, terminated, truncated, kept

        try:
            reward = self._reward(reward)
            targets = self.info_reader and {INFO: self.info_reader.read(info, self._where())}
            self._now = frame, kept = self._read(
                observation, info, ended=terminated or truncated, terminated=terminated
            )
        except NotFinite as error:
            return self._abandon(error, action)
        return frame, reward, terminated, truncated, kept | targets if targets else kept

    def _abandon(
        self, error: Exception, action: Any
    ) -> tuple[Observation, float, bool, bool, Info]:
        """Truncates the episode at the position before a failed step. Raises as `_restart`."""
        self._restart(error, f"step({action})")
        self._last_info = None
        frame, info = self._now
        if self.info_reader is not None:
            info = {**info, INFO: self.info_reader.unknown()}
        return frame, 0.0, False, True, info

    def step_unobserved(self, action: int) -> tuple[float, int, BoolArray | None]:
        """Like `step`, but faster without frames and checks.

        Returns:
            The reward, the player to move or -1 at the end, and the mask, if there is one.
        """
        try:
            observation, reward, terminated, truncated, info = self.env.step(
                self.actions.to_env(action)
            )
        except Exception as error:
            raise ValueError(self._failure(error, f"step({action}) of a copy")) from error
        if terminated or truncated:
            return self._reward(reward), -1, None
        source, mask = self._mask(observation, info, ended=False, terminated=False)
        legal = None if mask is None else self.actions.legal(mask, source)
        return self._reward(reward), int(info["to_play"]), legal

    def _restart(self, error: Exception, call: str) -> None:
        """Recreates the environment after `error`. Raises ValueError beyond `env.max_restarts`."""
        if any(text in str(error) for text in _OLD_GYM_ERRORS):
            raise ValueError(f"{self.name} {_OLD_GYM}") from error
        message = str(error) if isinstance(error, NotFinite) else self._failure(error, call)
        allowed = self._config.max_restarts
        if self._restarts >= allowed:
            raise ValueError(
                f"{message}; with env.max_restarts={allowed + 10} the environment is restarted "
                "instead, up to that many times"
            ) from error
        self._restarts += 1
        _logger.warning(
            "%s; a new episode begins (%d of env.max_restarts=%d)",
            message,
            self._restarts,
            allowed,
            extra={IS_ALLOWED: True},
        )
        with contextlib.suppress(Exception):  # it is broken already
            self.env.close()
        self.attach(make_gym(self._config))
        if self._mixer is not None:
            self._mixer = SeedMixer(self.env)

    def success(self) -> float:
        """Returns the `success_of` the last step."""
        return success_of(self._last_info or {})

    def attach(self, env: gymnasium.Env[Any, Any]) -> None:
        """Replaces the wrapped environment with another instance of it."""
        self.env = env
        self._find_masks()

    def running(self) -> RunningEnv:
        """Returns the live state, for a search with the rules."""
        info, position = self._now[1], (self._seed or 0, self._num_steps)
        return RunningEnv(self.env, position, info.get("to_play", 0), info.get(MASK))

    def _find_masks(self) -> None:
        self._masks: Callable[[], Any] | None = None
        if self.env.has_wrapper_attr("action_masks"):
            self._masks = self.env.get_wrapper_attr("action_masks")

    def _read(
        self, observation: Any, info: Info, *, ended: bool, terminated: bool
    ) -> tuple[Observation, Info]:
        """Returns the frame and the entries of `info` that are kept."""
        kept: Info = {}
        source, mask = self._mask(observation, info, ended=ended, terminated=terminated)
        if mask is not None:
            kept[MASK] = mask = self.actions.legal(mask, source)
            if not ended and not np.count_nonzero(mask):
                raise ValueError(
                    f"{self.name}: {source} allows no action, but the episode has not ended, "
                    f"{self._where()}. Return terminated=True if it is over, and otherwise add an "
                    "action that passes, which is legal where no other one is"
                )
            self._has_masks, self._has_only_frames = True, False
        elif self._has_masks and ended:
            kept[MASK] = np.zeros(self.num_actions, np.bool_)  # unknown, for a bootstrap
        elif self._has_masks:
            raise ValueError(f"{self.name}: {MISSING_MASK.format(where=self._where())}")
        player = info.get("to_play")
        if player is not None:
            if int(player) not in range(1 + self._two_players):
                setting = "env.num_players=2" if player == 1 else None
                hint = f"needs {setting}" if setting else _PLAYER_NUMBERS
                error = ValueError(f'{self.name}: info["to_play"]={player} {hint}')
                raise with_advice(error, setting)
            kept["to_play"] = int(player)
        elif self._two_players and not terminated:
            detail = ", including a truncation, where the value is that of the next player"
            raise ValueError(
                f'{self.name}: env.num_players=2 needs info["to_play"] (0 or 1) at every reset '
                f"and step{detail if ended else ''}"
            )

        frame = self.frames.frame(observation, kept.get("to_play", 0), self._previous_action)
        if self._checks_values:
            frame = self._finite_frame(frame)
        if self._two_players:
            self.unconverted = observation, info
        return frame, kept

    def _finite_frame(self, frame: Observation) -> Observation:
        """Returns a copy as it is stored, which a failing step cannot overwrite."""
        if frame.dtype == self.frames.frame_dtype:
            frame = frame.copy()
        else:
            with np.errstate(over="ignore"):
                frame = frame.astype(self.frames.frame_dtype)
        if not self.frames.is_finite(frame):
            raise NotFinite(
                f"{self.name}: an observation holds a value that is not finite: "
                f"{self.frames.non_finite(frame)} {self._where()}"
            )
        return frame

    def _mask(
        self, observation: Any, info: Info, *, ended: bool, terminated: bool
    ) -> tuple[str, Any]:
        """Returns the source of the environment's action mask, and the mask or None."""
        if MASK in info:
            return f'info["{MASK}"]', info[MASK]
        if isinstance(observation, dict) and MASK in observation:
            return f'observation["{MASK}"]', observation[MASK]
        if self._masks is None or terminated:
            return "", None
        try:
            return METHOD, self._masks()
        except Exception as error:
            if ended:  # the interface does not promise a mask after a truncation
                return "", None
            raise ValueError(self._failure(error, "action_masks")) from error

    def _failure(self, error: Exception, call: str) -> str:
        raised = describe_error(error)
        return f"{self.name}: the environment raised {raised} in {call}, {self._where()}"

    def _where(self) -> str:
        return f"at step {self._num_steps} of the episode with seed {self._seed}"

    def _reward(self, reward: Any) -> float:
        if not isinstance(reward, _NUMBERS):
            array = np.asarray(reward)
            if array.size != 1 or array.dtype.kind not in "fiub":
                whose = ", that of the player who has just moved" * self._two_players
                raise ValueError(
                    f"{self.name}: a reward is {reward!r}, it must be one number{whose}"
                )
            reward = array.item()
        number = float(reward)
        if self._checks_values and not abs(number) <= _LARGEST_REWARD:
            raise NotFinite(f"{self.name}: a reward is not finite: it is {number} {self._where()}")
        return number


def not_deterministic(name: str, what: str) -> str:
    """Returns the error message for an environment that is not reproducible."""
    return (
        f"{name}: {what}, so the environment is not reproducible from the same seed and actions; "
        "it must take all its randomness from self.np_random (see gymnasium.Env.reset)"
    )
