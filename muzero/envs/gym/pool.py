"""EnvPool's single-player tasks, as a `VectorEnv` without autoreset."""

import difflib
import warnings
from functools import partial
from typing import Any

import numpy as np
from gymnasium.vector import AutoresetMode, VectorEnv
from gymnasium.vector.utils import batch_space

from muzero.envs.gym.frames import MASK
from muzero.envs.gym.simulator import Info, take
from muzero.host.extras import install_extra

_NO_LIMIT = 2**31 - 1
_OURS = ("num_envs", "batch_size", "seed", "env_seed")
"""EnvPool's arguments that the trainer sets."""


class Pool(VectorEnv[Any, Any, Any]):
    """`num_envs` environments of an EnvPool task.

    EnvPool would spend a step on each reset, and takes its seed only when it is created.
    """

    metadata = {"autoreset_mode": AutoresetMode.DISABLED, "render_modes": ["rgb_array"]}  # noqa: RUF012

    def __init__(self, task: str, num_envs: int, kwargs: dict[str, Any]) -> None:
        """Raises ImportError without EnvPool, and TypeError for an unsupported task."""
        try:
            import envpool
        except ModuleNotFoundError as error:
            raise ImportError(f"{error}: {install_extra('envpool')}") from error
        if task not in (tasks := envpool.list_all_envs()):
            similar = ", ".join(difflib.get_close_matches(task, tasks)) or "none"
            raise TypeError(
                f"EnvPool has no such task (similar: {similar}); envpool.list_all_envs() lists all"
            )
        if taken := [name for name in _OURS if name in kwargs]:
            raise TypeError(f"the trainer sets {taken[0]}; use selfplay.num_games and seed instead")
        self._create = partial(envpool.make_gymnasium, task, num_envs=num_envs, **kwargs)
        self._open(seed=0)
        self._has_ended = np.zeros(num_envs, np.bool_)
        self._actions: Any = None
        if self._pool.config["max_num_players"] > 1:
            raise TypeError("the task has several players; for board games, use env=open_spiel")
        self.num_envs, self.render_mode = num_envs, kwargs.get("render_mode")
        limit = self._pool.config["max_episode_steps"]
        self.max_episode_steps = limit if 0 < limit < _NO_LIMIT else None
        self.action_space = batch_space(self.single_action_space, num_envs)

    def _open(self, seed: int) -> None:
        with warnings.catch_warnings():  # EnvPool gives float64 bounds to float32 spaces
            warnings.filterwarnings("ignore", ".*precision lowered by casting")
            self._pool: Any = self._create(seed=seed)
            self.single_observation_space = self._pool.observation_space
            self.single_action_space = self._pool.action_space

    def reset(
        self, *, seed: int | None = None, options: dict[str, Any] | None = None
    ) -> tuple[Any, Info]:
        """Resets all environments, or those in `options["reset_mask"]`."""
        if seed is not None:
            self._pool.close()
            self._open(seed)
        if options is None:
            self._has_ended[:] = False
            observation, info = self._pool.reset()
            return observation, _with_mask(info)
        wanted, results = options["reset_mask"], []
        # A step after an episode's end is EnvPool's own reset. Unlike a forced one, it continues
        # the game after a lost life (`episodic_life`).
        if len(rows := np.flatnonzero(wanted & self._has_ended).astype(np.int32)):
            observation, *_, info = self._pool.step(take(self._actions, rows), rows)
            results.append((observation, info))
        if len(rows := np.flatnonzero(wanted & ~self._has_ended).astype(np.int32)):
            results.append(self._pool.reset(rows))
        self._has_ended &= ~wanted
        ids = np.concatenate([info["env_id"] for _, info in results])
        index = np.zeros(self.num_envs, np.intp)
        index[ids] = np.arange(len(ids))
        masks = [_with_mask(info).get(MASK) for _, info in results]
        observation = take(_joined([observation for observation, _ in results]), index)
        return observation, {} if masks[0] is None else {MASK: take(_joined(masks), index)}

    def step(self, actions: Any) -> tuple[Any, Any, Any, Any, Info]:
        """Steps all environments."""
        observation, reward, terminated, truncated, info = self._pool.step(actions)
        self._actions, self._has_ended = actions, terminated | truncated
        return observation, reward, terminated, truncated, _with_mask(info)

    def render(self) -> Any:
        """Returns the first environment's image, as a batch of one."""
        return self._pool.render()

    def close_extras(self, **kwargs: Any) -> None:
        """Closes the pool."""
        self._pool.close()


def _joined(batches: list[Any]) -> Any:
    """Concatenates arrays, or nested dicts of them."""
    if isinstance(batches[0], dict):
        return {key: _joined([batch[key] for batch in batches]) for key in batches[0]}
    return np.concatenate(batches)


def _with_mask(info: Info) -> Info:
    return {**info, MASK: info["legal_action_mask"]} if "legal_action_mask" in info else info
