"""Gives batched simulators (Gymnasium's `VectorEnv`) one interface, whatever their autoreset mode.

Shapes: `N` environments of one simulator.
"""

import sys
from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

import gymnasium
import numpy as np
import numpy.typing as npt
from gymnasium import spaces
from gymnasium.envs.registration import EnvSpec
from gymnasium.vector import AsyncVectorEnv, AutoresetMode, SyncVectorEnv, VectorEnv

from muzero.envs.base import BoolArray
from muzero.envs.gym.frames import MASK

Info = dict[str, Any]


class Stepped(NamedTuple):
    """The results of a step, as NumPy arrays. `info` is as the simulator returned it."""

    observation: Any
    reward: npt.NDArray[Any]
    terminated: BoolArray
    truncated: BoolArray
    info: Info


class Simulator:
    """A `VectorEnv` that takes and returns NumPy arrays, even if it computes in PyTorch or JAX."""

    def __init__(self, env: VectorEnv[Any, Any, Any]) -> None:
        """Raises TypeError if `env` lacks an attribute, or its autoreset mode is unknown."""
        for name in ("num_envs", "single_observation_space", "single_action_space"):
            if getattr(env, name, None) is None:
                raise TypeError(f"{type(env).__name__} has no {name}: set it in its __init__")
        self.env, self.size = env, int(env.num_envs)
        inner: Any = env.unwrapped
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
        self._masks: Callable[[], Any] | None = getattr(inner, "action_masks", None)
        if self._has_members and inner.call("has_wrapper_attr", "action_masks")[0]:
            self._masks = lambda: inner.call("action_masks")
        self._as_native: Callable[[Any], Any] | None = None

    @property
    def time_limit(self) -> int | None:
        """The steps after which the simulator truncates an episode; None if unknown."""
        inner: Any = self.env.unwrapped
        spec = inner.get_attr("spec")[0] if self._has_members else getattr(inner, "spec", None)
        limit = getattr(inner, "max_episode_steps", None) or getattr(inner, "time_limit", None)
        if not isinstance(limit, int | np.integer):
            limit = getattr(spec, "max_episode_steps", None)
        return None if limit is None else int(limit)

    def reset(self, seed: int | None) -> tuple[Any, Info]:
        """Resets all environments, and returns their observations and info."""
        observation, info = self.env.reset(seed=seed)
        self._as_native = _converter_like(observation)
        return to_numpy(observation), info

    def reset_some(self, rows: BoolArray) -> tuple[Any, Info]:
        """Resets the environments `rows` `[N]`, for which alone the results are valid.

        Only simulators without autoreset must support this.
        """
        observation, info = self.env.reset(options={"reset_mask": self._native(rows.copy())})
        return to_numpy(observation), info

    def step(self, actions: Any) -> Stepped:
        """Plays a batch of the simulator's own actions."""
        observation, reward, terminated, truncated, info = self.env.step(self._native(actions))
        return Stepped(
            to_numpy(observation),
            np.asarray(to_numpy(reward)),
            np.asarray(to_numpy(terminated), np.bool_),
            np.asarray(to_numpy(truncated), np.bool_),
            info,
        )

    def masks(self, observation: Any, info: Info) -> tuple[str, Any, BoolArray | None]:
        """Returns the source of the action masks, the masks or None, and which are present."""
        if MASK in info:
            return f'info["{MASK}"]', to_numpy(info[MASK]), to_numpy(info.get(f"_{MASK}"))
        if isinstance(observation, dict) and MASK in observation:
            return f'observation["{MASK}"]', observation[MASK], None
        if self._masks is None:
            return "", None, None
        masks = self._masks()
        if self._has_members:
            masks = np.fromiter(masks, object, self.size)
        return "action_masks()", to_numpy(masks), None

    def _native(self, value: Any) -> Any:
        return value if self._as_native is None else map_arrays(self._as_native, value)


class FirstOfBatch(gymnasium.Env[Any, Any]):
    """The first environment of a simulator, for its spaces, for playing and for export.

    Any other environments get the same actions, or a legal one.
    """

    def __init__(self, simulator: Simulator) -> None:
        self.simulator, env = simulator, simulator.env
        self.observation_space = env.single_observation_space
        self.action_space = env.single_action_space
        self.metadata, self.render_mode = dict(env.metadata), env.render_mode
        self.spec = EnvSpec("Batched-v0", max_episode_steps=simulator.time_limit)
        self._masks: Any = None

    def reset(
        self, *, seed: int | None = None, options: dict[str, Any] | None = None
    ) -> tuple[Any, Info]:
        """Resets the whole simulator."""
        super().reset(seed=seed)
        return self._first(*self.simulator.reset(int(self.np_random.integers(2**30))))

    def step(self, action: Any) -> tuple[Any, Any, bool, bool, Info]:
        """Plays `action`, and returns the last observation of an episode that ends."""
        simulator, space = self.simulator, self.action_space
        actions = map_arrays(lambda part: np.stack([part] * simulator.size), action)
        if isinstance(space, spaces.Discrete) and self._masks is not None:
            for row in range(1, simulator.size):
                actions[row] = space.start + np.argmax(self._masks[row])
        observation, reward, terminated, truncated, info = simulator.step(actions)
        first, first_info = self._first(observation, info)
        ended = terminated | truncated
        if ended[0] and simulator.mode is AutoresetMode.SAME_STEP:
            if (final := final_observations(info)) is not None:
                first = take(final, 0)
            first_info = info_of(info, 0, is_final=True)
        elif not ended[0] and ended.any() and simulator.mode is AutoresetMode.DISABLED:
            _, fresh, _ = simulator.masks(*simulator.reset_some(ended))
            if fresh is not None:
                self._masks = [(fresh if end else self._masks)[i] for i, end in enumerate(ended)]
        return first, reward[0], bool(terminated[0]), bool(truncated[0]), first_info

    def render(self) -> Any:
        """Returns the first environment's image or text."""
        rendered = self.simulator.env.render()
        return None if rendered is None else to_numpy(rendered[0])

    def close(self) -> None:
        """Closes the simulator."""
        self.simulator.env.close()

    def _first(self, observation: Any, info: Info) -> tuple[Any, Info]:
        first = info_of(info, 0)
        _, self._masks, is_present = self.simulator.masks(observation, info)
        if self._masks is not None and (is_present is None or is_present[0]):
            first[MASK] = take(self._masks, 0)
        return take(observation, 0), first


def final_observations(info: Info) -> Any:
    """Returns the last observations of the episodes that a same-step autoreset ended, or None."""
    return to_numpy(info.get("final_obs", info.get("final_observation")))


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
        elif getattr(value, "ndim", 0) > 0 and len(value) > row:
            found[key] = to_numpy(value[row])
    return found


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
    leaves: list[Any] = []
    map_arrays(leaves.append, observation)
    # A library that is not imported cannot have made the observation.
    torch, jax = sys.modules.get("torch"), sys.modules.get("jax")
    for leaf in leaves:
        if torch is not None and isinstance(leaf, torch.Tensor):
            return lambda array, device=leaf.device: torch.as_tensor(array, device=device)  # type: ignore[misc]
        if jax is not None and isinstance(leaf, jax.Array):
            return jax.numpy.asarray
    return None
