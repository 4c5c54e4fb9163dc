"""Gives batched simulators (Gymnasium's `VectorEnv`) one interface, whatever their autoreset mode.

Shapes: `N` environments of one simulator.
"""

import sys
from collections.abc import Callable, Mapping, Sequence
from copy import deepcopy
from functools import cached_property
from typing import Any, NamedTuple

import gymnasium
import numpy as np
import numpy.typing as npt
from gymnasium.envs.registration import EnvSpec
from gymnasium.vector import AsyncVectorEnv, AutoresetMode, SyncVectorEnv, VectorEnv, VectorWrapper
from gymnasium.vector.utils import concatenate, create_empty_array

from muzero.config.environments import GymConfig
from muzero.envs.base import BoolArray
from muzero.envs.gym.actions import GymActions
from muzero.envs.gym.frames import MASK
from muzero.envs.gym.generators import SeedMixer
from muzero.envs.gym.masks import METHOD

Info = dict[str, Any]


class Stepped(NamedTuple):
    """The results of a step, as NumPy arrays. The values of `info` may still be tensors."""

    observation: Any
    reward: npt.NDArray[Any]
    terminated: BoolArray
    truncated: BoolArray
    info: Info


class Masks(NamedTuple):
    """The action masks that one source gives for some environments."""

    source: str
    batch: Any
    """Arrays `[N, ...]`, which may be nested like the action space, or `N` objects."""
    rows: BoolArray
    """`[N]` environments whose entries are valid."""

    def of(self, row: int) -> Any:
        """Returns one environment's mask, as a single environment would give it."""
        return _without_flags(take(self.batch, row))


class Simulator:
    """A `VectorEnv` that takes and returns NumPy arrays, even if it computes in PyTorch or JAX."""

    def __init__(self, env: VectorEnv[Any, Any, Any]) -> None:
        """Raises TypeError if `env` lacks an attribute, or its autoreset mode is unknown."""
        for name in ("num_envs", "single_observation_space", "single_action_space"):
            if getattr(env, name, None) is None:
                raise TypeError(f"{type(env).__name__} has no {name}: set it in its __init__")
        self.env, self.size = env, int(env.num_envs)
        self.layers: list[Any] = [env]
        """The wrappers from the outside in, followed by the simulator itself."""
        while isinstance(self.layers[-1], VectorWrapper):
            self.layers.append(self.layers[-1].env)
        inner = self._inner = self.layers[-1]
        self._has_members = isinstance(inner, SyncVectorEnv | AsyncVectorEnv)
        # These two write their mode to metadata that all environments of a class share.
        mode = inner.autoreset_mode if self._has_members else env.metadata.get("autoreset_mode")
        self.declares_mode = mode is not None
        if mode not in (None, *AutoresetMode, *(each.value for each in AutoresetMode)):
            raise TypeError(
                f'metadata["autoreset_mode"] is {mode!r}; it must be a '
                "gymnasium.vector.AutoresetMode"
            )
        self.mode = AutoresetMode(mode or AutoresetMode.NEXT_STEP)
        # Wrappers may keep state across a partial reset, and without shared memory an
        # AsyncVectorEnv would reset the environment a second time.
        self.resets_some = self.mode is AutoresetMode.DISABLED or (
            type(env) in (SyncVectorEnv, AsyncVectorEnv) and getattr(env, "shared_memory", True)
        )
        """Whether `reset_some` is supported."""
        self._mask_method = self._outermost("action_masks")
        self.has_mask_method = self.members_with("action_masks") | (self._mask_method is not None)
        """`[N]` environments that an `action_masks()` method covers."""
        if isinstance(inner, AsyncVectorEnv) and len(set(self.has_mask_method)) > 1:
            raise TypeError(
                "only some environments of the AsyncVectorEnv have action_masks(); give the method "
                'to all of them, or put the masks in info["action_mask"]'
            )
        self._as_native: Callable[[Any], Any] | None = None
        self._mixer = SeedMixer(env)

    def members_with(self, name: str) -> BoolArray:
        """Returns `[N]` which single environments inside the simulator have this attribute."""
        if not self._has_members:
            return np.zeros(self.size, np.bool_)
        return np.array(self._inner.call("has_wrapper_attr", name), np.bool_)

    @property
    def time_limit(self) -> int | None:
        """The most steps that the simulator allows an episode; None if unknown."""
        for name in ("max_episode_steps", "time_limit"):
            if isinstance(limit := self._outermost(name), int | np.integer) and limit > 0:
                return int(limit)
        if self.members_with("_max_episode_steps").all():  # a `TimeLimit` may have no spec
            limits = self._inner.get_attr("_max_episode_steps")
        else:
            inner = self._inner
            specs = inner.get_attr("spec") if self._has_members else [getattr(inner, "spec", None)]
            limits = [getattr(spec, "max_episode_steps", None) for spec in specs]
        return None if None in limits else int(max(limits))

    def reset(self, seed: int | None) -> tuple[Any, Info]:
        """Resets all environments, and returns their observations and info."""
        self._mixer.mix(seed)
        observation, info = self.env.reset(seed=seed)
        self._as_native = _converter_like(observation)
        return to_numpy(observation), self._by_key(info)

    def reset_some(self, rows: BoolArray) -> tuple[Any, Info]:
        """Resets the environments `rows` `[N]`; the results of the others are not valid."""
        observation, info = self.env.reset(options={"reset_mask": self._native(rows.copy())})
        return to_numpy(observation), self._by_key(info)

    def step(self, actions: Any) -> Stepped:
        """Plays a batch of the simulator's own actions."""
        observation, reward, terminated, truncated, info = self.env.step(self._native(actions))
        return Stepped(
            to_numpy(observation),
            np.asarray(to_numpy(reward)),
            np.asarray(to_numpy(terminated), np.bool_),
            np.asarray(to_numpy(truncated), np.bool_),
            self._by_key(info),
        )

    def masks_in(self, observation: Any, info: Info, rows: BoolArray) -> list[Masks]:
        """Returns the masks of the environments `rows` `[N]` in `info`, or else in `observation`.

        Raises:
            ValueError: There is not one mask for each environment.
        """
        found = []
        if info.get(MASK) is not None:
            flags = to_numpy(info.get(f"_{MASK}"))
            given = rows if flags is None else rows & flags
            found.append(self._masks(f'info["{MASK}"]', info[MASK], given))
            rows = rows & ~found[0].rows
        if isinstance(observation, dict) and MASK in observation:
            found.append(self._masks(f'observation["{MASK}"]', observation[MASK], rows))
        return found

    def masks_of_method(self, rows: BoolArray) -> list[Masks]:
        """Returns the masks of the environments `rows` `[N]` from the outermost `action_masks()`.

        Raises:
            ValueError: The method fails, or there is not one mask for each environment.
        """
        rows = rows & self.has_mask_method
        if not rows.any():
            return []
        try:
            if self._mask_method is not None:
                batch = self._mask_method()
            elif isinstance(self._inner, AsyncVectorEnv):
                batch = list(self._inner.call("action_masks"))
            else:  # the method need not work after an episode's end
                batch = [
                    env.get_wrapper_attr("action_masks")() if is_wanted else None
                    for env, is_wanted in zip(self._inner.envs, rows, strict=True)
                ]
        except Exception as error:
            raise ValueError(
                f"{METHOD} raised {type(error).__name__}: {error}. With next-step autoreset, it "
                "must also work for an environment whose episode has just ended"
            ) from error
        return [] if batch is None else [self._masks(METHOD, batch, rows)]

    def _masks(self, source: str, batch: Any, rows: BoolArray) -> Masks:
        is_list = isinstance(batch, list) or (
            isinstance(batch, tuple) and not self._is_by_choice(source, batch)
        )
        batch = np.fromiter(batch, object, len(batch)) if is_list else to_numpy(batch)
        for part in _leaves(batch):
            if np.shape(part)[:1] != (self.size,):
                raise ValueError(
                    f"{source} has the shape {np.shape(part)}; it needs one mask for each of the "
                    f"{self.size} environments"
                )
        if isinstance(batch, np.ndarray) and batch.dtype == object:
            rows = rows & np.array([mask is not None for mask in batch])
        return Masks(source, batch, rows)

    def _is_by_choice(self, source: str, batch: tuple[Any, ...]) -> bool:
        """Whether a tuple has a batch for each choice of the action, not a mask per environment."""
        shapes = [tuple(getattr(part, "shape", ())) for part in _leaves(batch)]
        if not all(len(shape) > 1 and shape[0] == self.size for shape in shapes):
            return False
        if len(batch) == len(shapes) == self.size > 1 and len(set(shapes)) == 1:
            raise ValueError(
                f"{source} is a tuple of {self.size} arrays of the shape {shapes[0]}, which can "
                "mean one per environment or one per choice of the action; return one array whose "
                "first axis is the environment"
            )
        return True

    def _outermost(self, name: str) -> Any:
        """Returns an attribute or None. Unlike other wrappers, vector wrappers cannot find it."""
        values = (getattr(layer, name, None) for layer in self.layers)
        return next((value for value in values if value is not None), None)

    def _by_key(self, info: Any) -> Info:
        """Returns `info` as a dict of batches; after `DictInfoToList` it is a list of dicts."""
        if isinstance(info, Mapping):
            return dict(info)
        if not isinstance(info, list | tuple) or len(info) != self.size:
            raise TypeError(f"info is {info!r}; it must be a dict, or a list of {self.size} dicts")
        batches: Info = {}
        for key in dict.fromkeys(key for each in info for key in each):
            batches[key] = np.fromiter((each.get(key) for each in info), object, self.size)
            batches[f"_{key}"] = np.array([key in each for each in info])
        return batches

    def _native(self, value: Any) -> Any:
        return value if self._as_native is None else map_arrays(self._as_native, value)


class FirstOfBatch(gymnasium.Env[Any, Any]):
    """The first environment of a simulator, for its spaces, for playing and for export.

    Any other environments get the same actions, or a legal one.
    """

    def __init__(self, simulator: Simulator, config: GymConfig) -> None:
        self.simulator, env, self._config = simulator, simulator.env, config
        self.observation_space = env.single_observation_space
        self.action_space = env.single_action_space
        self.metadata, self.render_mode = dict(env.metadata), env.render_mode
        self.spec = EnvSpec("Batched-v0", max_episode_steps=simulator.time_limit)
        if simulator.members_with("get_action_meanings").all():
            self.get_action_meanings = lambda: simulator.layers[-1].call("get_action_meanings")[0]
        self._masks: dict[int, tuple[str, Any]] = {}
        """The current masks with their sources, by environment."""

    def reset(
        self, *, seed: int | None = None, options: dict[str, Any] | None = None
    ) -> tuple[Any, Info]:
        """Resets the whole simulator."""
        super().reset(seed=seed)
        observation, info = self.simulator.reset(int(self.np_random.integers(2**30)))
        everyone = np.ones(self.simulator.size, np.bool_)
        self._masks = {}
        self._keep(self.simulator.masks_in(observation, info, everyone))
        return deepcopy(take(observation, 0)), self._with_mask(info_of(info, 0), everyone)

    def step(self, action: Any) -> tuple[Any, Any, bool, bool, Info]:
        """Plays `action`, and returns the last observation of an episode that ends."""
        simulator = self.simulator
        others = (self._legal_action(row, action) for row in range(1, simulator.size))
        batch: Any = create_empty_array(self.action_space, simulator.size)
        observation, reward, terminated, truncated, info = simulator.step(
            concatenate(self.action_space, [action, *others], batch)
        )
        first, first_info = deepcopy(take(observation, 0)), info_of(info, 0)
        result, ended = (reward[0], bool(terminated[0]), bool(truncated[0])), terminated | truncated
        if ended[0]:
            if simulator.mode is AutoresetMode.SAME_STEP:
                if (final := final_observations(info)) is not None:
                    first = take(final, 0)
                first_info = info_of(info, 0, is_final=True)
            return first, *result, first_info
        playing = ~ended | (simulator.mode is AutoresetMode.SAME_STEP)
        self._masks = {}
        self._keep(simulator.masks_in(observation, info, playing))
        if simulator.resets_some and not playing.all():
            self._keep(simulator.masks_in(*simulator.reset_some(~playing), ~playing))
            playing[:] = True
        return first, *result, self._with_mask(first_info, playing)

    def render(self) -> Any:
        """Returns the first environment's image or text."""
        rendered = self.simulator.env.render()
        return None if rendered is None else to_numpy(rendered[0])

    def close(self) -> None:
        """Closes the simulator."""
        self.simulator.env.close()

    def _keep(self, found: list[Masks]) -> None:
        for masks in found:
            for row in np.flatnonzero(masks.rows).tolist():
                self._masks[row] = masks.source, deepcopy(masks.of(row))

    def _with_mask(self, info: Info, playing: BoolArray) -> Info:
        """Completes the masks with those of `action_masks()`, and adds the first to `info`."""
        missing = playing & [row not in self._masks for row in range(len(playing))]
        self._keep(self.simulator.masks_of_method(missing))
        return {**info, MASK: self._masks[0][1]} if 0 in self._masks else info

    def _legal_action(self, row: int, default: Any) -> Any:
        if row not in self._masks:
            return default
        source, mask = self._masks[row]
        actions = self._actions
        return actions.to_env(actions.form.first_legal(actions.legal(mask, source)[None])[0])

    @cached_property
    def _actions(self) -> GymActions:
        actions = GymActions(self._config.id, self.action_space, self._config.action_bins)
        actions.masks.layout, actions.masks.warns = self._config.mask_layout, False
        return actions


def final_observations(info: Info) -> Any:
    """Returns the last observations of the episodes that a same-step autoreset ended, or None."""
    return to_numpy(info.get("final_obs", info.get("final_observation")))


def final_mask(info: Info, row: int) -> Any:
    """Returns the last mask of an episode that a same-step autoreset ended, or None."""
    if "final_info" in info and MASK in (final := info_of(info, row, is_final=True)):
        return final[MASK]
    observations = final_observations(info)
    observation = None if observations is None else take(observations, row)
    return observation.get(MASK) if isinstance(observation, Mapping) else None


def info_of(info: Mapping[str, Any], row: int, *, is_final: bool = False) -> Info:
    """Returns one environment's info; with `is_final`, that from before a same-step autoreset."""
    if is_final and "final_info" in info:
        final = info["final_info"]
        return info_of(final, row) if isinstance(final, Mapping) else final[row]
    found = {}
    for key, value in info.items():
        is_present = info.get(f"_{key}")
        if str(key).startswith("_") or (is_present is not None and not is_present[row]):
            continue
        if isinstance(value, Mapping):
            found[key] = info_of(value, row)
        elif (isinstance(value, list) or getattr(value, "ndim", 0) > 0) and len(value) > row:
            found[key] = to_numpy(value[row]) if hasattr(value[row], "shape") else value[row]
    return found


def _without_flags(mask: Any) -> Any:
    """Removes the keys with which Gymnasium marks the entries of a dict that are present."""
    if isinstance(mask, Mapping):
        return {key: _without_flags(x) for key, x in mask.items() if not str(key).startswith("_")}
    return to_numpy(mask) if hasattr(mask, "shape") else mask


def _leaves(value: Any) -> list[Any]:
    leaves: list[Any] = []
    map_arrays(leaves.append, value)
    return leaves


def map_arrays(function: Callable[[Any], Any], value: Any) -> Any:
    """Applies `function` to the arrays in nested dicts and tuples."""
    if isinstance(value, np.ndarray):
        return function(value)
    if isinstance(value, Mapping):
        return {key: map_arrays(function, part) for key, part in value.items()}
    if isinstance(value, tuple):
        return tuple(map_arrays(function, part) for part in value)
    return function(value)


def take(batch: Any, rows: int | Sequence[int] | npt.NDArray[Any]) -> Any:
    """Indexes the first axis of nested arrays."""
    return map_arrays(lambda part: part[rows], batch)


def to_numpy(value: Any) -> Any:
    """Converts the tensors in nested dicts and tuples to NumPy arrays."""
    return map_arrays(_as_array, value)


def _as_array(value: Any) -> Any:
    if value is None or isinstance(value, np.ndarray | np.generic | str):
        return value
    if hasattr(value, "detach"):  # PyTorch
        return value.detach().cpu().numpy()
    if isinstance(value, list) and not all(map(np.isscalar, value)):
        return np.fromiter(map(to_numpy, value), object, len(value))
    return np.asarray(value)


def _converter_like(observation: Any) -> Callable[[Any], Any] | None:
    """Returns a function that makes the kind of tensor in `observation`; None for NumPy."""
    # A library that is not imported cannot have made the observation.
    torch, jax = sys.modules.get("torch"), sys.modules.get("jax")
    for leaf in _leaves(observation):
        if torch is not None and isinstance(leaf, torch.Tensor):
            return lambda array, device=leaf.device: torch.as_tensor(array, device=device)  # type: ignore[misc]
        if jax is not None and isinstance(leaf, jax.Array):
            return jax.numpy.asarray
    return None
