"""Two-player, turn-based PettingZoo (AEC) games as Gymnasium environments.

PettingZoo is optional, so it is used only once the game's module has imported it.
"""

import importlib
import importlib.util
import re
import sys
import warnings
from collections.abc import Callable, Mapping
from dataclasses import replace
from functools import partial
from typing import Any

import gymnasium
import numpy as np
from gymnasium.envs.registration import EnvSpec, load_env_creator

from muzero.envs.gym.frames import MASK
from muzero.envs.gym.internals import all_layers
from muzero.envs.gym.pettingzoo_rewards import NotZeroSum, RewardRecord, is_zero_sum
from muzero.host.advice import with_advice

_GAME_MODULE = re.compile(r"[A-Za-z]\w*_v\d+")
_FACTORIES = ("env", "raw_env", "parallel_env")
"""Conventional names of the factory functions in a PettingZoo game module."""
_BOOKKEEPING = (
    *("agents", "agent_selection", "_agent_selector", "rewards", "_cumulative_rewards"),
    *("terminations", "truncations", "infos"),
)
"""The state that PettingZoo's API makes every game keep."""


def pettingzoo_spec(environment_id: str) -> EnvSpec | None:
    """Returns a Gymnasium spec that adapts the PettingZoo game with this id; None for other ids."""
    if (creator := find_creator(environment_id)) is None:
        return None
    spec = gymnasium.registry.get(environment_id.rpartition(":")[2]) or EnvSpec(id="PettingZoo-v0")
    return replace(spec, entry_point=partial(_create, creator))


def find_creator(environment_id: str) -> Callable[..., Any] | None:
    """Returns the function or class with this id, if it may create a PettingZoo game.

    The id's module must have been imported. In `module:name`, the name is an id in Gymnasium's or
    PettingZoo's registry, a game module (`tictactoe_v3`), an `AECEnv` subclass, `env` or `raw_env`.
    """
    module, _, name = environment_id.rpartition(":")
    spec = gymnasium.registry.get(name)
    if spec is None:
        creator = _find(module, name) if module and "pettingzoo" in sys.modules else None
    elif isinstance(spec.entry_point, str):
        creator = load_env_creator(spec.entry_point)
    else:
        creator = spec.entry_point
    is_gymnasium = isinstance(creator, type) and issubclass(creator, gymnasium.Env)
    if creator is None or is_gymnasium or importlib.util.find_spec("pettingzoo") is None:
        return None
    # What a function returns is known only after the call.
    return creator if spec is None else partial(creator, **spec.kwargs)


def _create(creator: Callable[..., Any], /, **kwargs: Any) -> Any:
    return adapted(creator(**kwargs))


def _find(module: str, name: str) -> Callable[..., Any] | None:
    """Finds the game's factory. Other attributes are never called, as ids may be downloaded."""
    import pettingzoo

    parent = sys.modules[module]
    found = vars(parent).get(name)
    kinds = (pettingzoo.AECEnv, pettingzoo.ParallelEnv)
    if (isinstance(found, type) and issubclass(found, kinds)) or (
        name in _FACTORIES and callable(found)
    ):
        return found
    is_package = hasattr(parent, "__path__")
    if is_package and _GAME_MODULE.fullmatch(name) and importlib.util.find_spec(f"{module}.{name}"):
        with warnings.catch_warnings():  # newer versions prefer their registry
            warnings.simplefilter("ignore", DeprecationWarning)
            found = importlib.import_module(f"{module}.{name}")
            return getattr(found, "env", None) or getattr(found, "parallel_env", None)
    registered = getattr(pettingzoo, "aec_registry", {}).get(re.sub(r"_v(\d+)$", r"-v\1", name))
    return None if registered is None else registered.make


def is_pettingzoo(env: Any) -> bool:
    """Returns whether `env` is an AEC or a Parallel environment."""
    module = sys.modules.get("pettingzoo")
    return module is not None and isinstance(env, module.AECEnv | module.ParallelEnv)


def possible_agents(game: Any) -> list[Any]:
    """Returns all agents of a PettingZoo game. Raises ValueError if it does not list them."""
    if not (agents := list(getattr(game, "possible_agents", None) or ())):
        raise ValueError(
            f"{type(game.unwrapped).__name__} has no possible_agents; set self.possible_agents in "
            "its __init__ to a list of every agent that may ever join a game"
        )
    return agents


def is_simultaneous(game: Any) -> bool:
    """Returns whether a PettingZoo game declares that its players move at the same time."""
    is_parallel = isinstance(game, sys.modules["pettingzoo"].ParallelEnv)
    return is_parallel or bool((getattr(game, "metadata", None) or {}).get("is_parallelizable"))


def why_not_two_player(game: Any) -> str | None:
    """Returns the reason why `AECAdapter` cannot adapt a PettingZoo game; None if it can."""
    if isinstance(game, sys.modules["pettingzoo"].ParallelEnv):
        return "it is a PettingZoo ParallelEnv, whose players move simultaneously"
    players = possible_agents(game)
    if len(players) != 2:
        return f"this PettingZoo game has {len(players)} player{'s' * (len(players) > 1)}"
    for kind in ("observation_space", "action_space"):
        first, second = map(getattr(game, kind), players)
        if first != second:
            return f"the players do not have the same {kind}; they have {first} and {second}"
    return None


def adapted(env: Any) -> Any:
    """Returns a PettingZoo game as a Gymnasium environment, and anything else as it is."""
    if not is_pettingzoo(env):
        return env
    # PettingZoo's wrappers forward public attributes.
    has_state = hasattr(env, "get_state") and hasattr(env, "set_state")
    return AECAdapterWithState(env) if has_state else AECAdapter(env)


class AECAdapter(gymnasium.Env[Any, Any]):
    """Plays both sides of a zero-sum AEC game through one `step`.

    The observation and `info["action_mask"]` belong to the player to move, `info["to_play"]` is
    that player's index in `possible_agents`, and the reward belongs to the player who just moved.
    """

    def __init__(self, game: Any) -> None:
        """Raises TypeError unless the game has two players with equal spaces."""
        self.game = game
        if reason := why_not_two_player(game):
            raise TypeError(f"{reason}, which needs algorithm=seats (env.seats=true)")
        self._players = list(game.possible_agents)
        self.observation_space = game.observation_space(self._players[0])
        self.action_space = game.action_space(self._players[0])
        self.metadata = dict(getattr(game, "metadata", {}))
        self.render_mode = getattr(game, "render_mode", None)
        self._mask: Any = None
        self._record = RewardRecord().updated(game, self._players)  # it may be in progress

    def reset(
        self, *, seed: int | None = None, options: dict[str, Any] | None = None
    ) -> tuple[Any, dict[str, Any]]:
        """Starts a game."""
        super().reset(seed=seed)
        self.game.reset(seed=seed, options=options)
        self._record = RewardRecord().updated(self.game, self._players)
        return self._observe()

    def step(self, action: Any) -> tuple[Any, float, bool, bool, dict[str, Any]]:
        """Plays `action` for the player to move.

        Raises:
            ValueError: The action is illegal, or the two rewards do not sum to zero.
        """
        game, space = self.game, self.action_space
        mover = self._players.index(game.agent_selection)
        if isinstance(space, gymnasium.spaces.Discrete) and self._mask is not None:
            legal = np.flatnonzero(self._mask) + space.start
            if action not in legal:
                raise ValueError(f"action {action} is illegal; legal actions: {legal.tolist()}")
        game.step(action)
        before, self._record = self._record, self._record.updated(game, self._players)
        rewards = self._record.since(before, mover)
        if not is_zero_sum(rewards):
            error = NotZeroSum(
                "the game is not zero-sum: a move gave the rewards "
                f"{dict(zip(self._players, rewards, strict=True))}. Give each player the negative "
                "of the other's reward, or set env.seats=true"
            )
            raise with_advice(error, "env.seats=true")
        terminated = any(game.terminations.values())
        truncated = any(game.truncations.values())
        observation, info = self._observe()
        return observation, rewards[mover], terminated, truncated, info

    def render(self) -> Any:
        """Renders the game in the mode that it was created with."""
        return self.game.render()

    def close(self) -> None:
        """Closes the game."""
        self.game.close()

    def _observe(self) -> tuple[Any, dict[str, Any]]:
        player = self.game.agent_selection
        observation = self.game.observe(player)
        info = {**self.game.infos.get(player, {}), "to_play": self._players.index(player)}
        if isinstance(observation, Mapping) and MASK in observation:
            info[MASK] = observation[MASK]
        self._mask = info.get(MASK)
        return observation, info


class AECAdapterWithState(AECAdapter):
    """Adapts a game that has `get_state` and `set_state`, which need to cover only its own state.

    The turn, the rewards and the rest of PettingZoo's bookkeeping are saved here.
    """

    def get_state(self) -> Any:
        """Returns the state of the game, its wrappers and this adapter, without copying it."""
        bookkeeping = [
            {name: vars(layer)[name] for name in _BOOKKEEPING if name in vars(layer)}
            for _, layer in all_layers(self.game)
        ]
        return self.game.get_state(), bookkeeping, self._record

    def set_state(self, state: Any) -> None:
        """Restores a result of `get_state`."""
        own, bookkeeping, self._record = state
        for (_, layer), saved in zip(all_layers(self.game), bookkeeping, strict=True):
            vars(layer).update(saved)
        self.game.set_state(own)
        self._observe()  # this adapter and `TerminateIllegalWrapper` keep the latest action mask
