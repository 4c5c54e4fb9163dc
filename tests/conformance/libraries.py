"""The task in the interface of each library. The keyword arguments are those of `Stones`."""

from functools import partial

import gymnasium
import numpy as np
import pyspiel
from gymnasium import spaces
from gymnasium.vector import SyncVectorEnv, VectorWrapper
from pettingzoo import AECEnv, ParallelEnv

from tests.conformance.task import LENGTH, NUM_ACTIONS, SHAPE, Stones

PASS = np.int8(np.arange(NUM_ACTIONS) == 0)
"""The mask of a Parallel agent whose turn it is not."""


def _spaces(task):
    return spaces.Box(0.0, task.bound, SHAPE, np.float32), spaces.Discrete(NUM_ACTIONS)


class Single(gymnasium.Env):
    def __init__(self, **kwargs):
        self.task = Stones(**kwargs)
        self.observation_space, self.action_space = _spaces(self.task)

    def reset(self, *, seed=None, options=None):
        self.moves = ()
        return self.task.observation(()), {"to_play": 0}

    def step(self, action):
        task, mover = self.task, self.task.mover(self.moves)
        self.moves = moves = task.after(self.moves, action)
        info = {"to_play": task.mover(moves)}
        return task.observation(moves), task.rewards(moves)[mover], *task.ends(moves), info

    def action_masks(self):
        return self.task.mask(self.moves)


def vector(num_envs, **kwargs):
    """The wrapper makes the adapter use the `VectorEnv` interface and its next-step autoreset."""
    return VectorWrapper(SyncVectorEnv([partial(Single, **kwargs)] * num_envs))


class PoolOf:
    """Gymnasium environments behind EnvPool's interface, since EnvPool's tasks are compiled in.

    `test_table.py` compares it with EnvPool itself.
    """

    def __init__(self, envs, max_num_players=1):
        self._envs, self._is_over = envs, [False] * len(envs)
        self.observation_space, self.action_space = envs[0].observation_space, envs[0].action_space
        self.config = {"max_num_players": max_num_players, "max_episode_steps": 2**31 - 1}

    def reset(self, env_id=None):
        ids = np.arange(len(self._envs)) if env_id is None else env_id
        for index in ids:
            self._is_over[index] = True
        observation, *_, info = self.step(ids, ids)
        return observation, info

    def step(self, actions, env_id=None):
        ids, results = np.arange(len(self._envs)) if env_id is None else env_id, []
        for index, action in zip(ids, actions, strict=True):
            env = self._envs[index]
            result = (
                (env.reset()[0], 0.0, False, False) if self._is_over[index] else env.step(action)
            )
            self._is_over[index] = result[2] or result[3]
            results.append(result[:4])
        info = {"env_id": ids}
        if hasattr(self._envs[0], "action_masks"):
            info["legal_action_mask"] = np.stack([self._envs[i].action_masks() for i in ids])
        return *map(np.array, zip(*results, strict=True)), info

    def close(self):
        pass


class EnvPoolModule:
    """Takes the place of the package `envpool`."""

    def list_all_envs(self):
        return ["Stones"]

    def make_gymnasium(self, task, num_envs, seed, **kwargs):
        return PoolOf([Single(**kwargs) for _ in range(num_envs)], kwargs["players"])


class _Agents:
    """What both of PettingZoo's interfaces share."""

    metadata = {"name": "stones"}  # noqa: RUF012

    def __init__(self, **kwargs):
        self.task = Stones(**kwargs)
        self.possible_agents = ["first", "second"][: self.task.players]
        self._observations, self._actions = _spaces(self.task)

    def observation_space(self, agent):
        return self._observations

    def action_space(self, agent):
        return self._actions

    def observe(self, agent):
        return self.task.observation(self.moves)

    def close(self):
        pass

    def _each(self, value):
        return dict.fromkeys(self.possible_agents, value)

    def _reach(self, moves):
        self.moves, self.agents = moves, list(self.possible_agents)
        self.agent_selection = self.agents[self.task.mover(moves)]
        paid = self.task.rewards(moves) if moves else [0.0] * len(self.agents)
        self.rewards = dict(zip(self.agents, paid, strict=True))
        self.terminations, self.truncations = map(self._each, self.task.ends(moves))
        self.infos = self._each({"action_mask": PASS})
        self.infos[self.agent_selection] = {"action_mask": self.task.mask(moves)}


class InTurn(_Agents, AECEnv):
    def reset(self, seed=None, options=None):
        self._reach(())
        self._cumulative_rewards = self._each(0.0)

    def step(self, action):
        if any(self.task.ends(self.moves)):
            self._was_dead_step(action)
            return
        self._cumulative_rewards[self.agent_selection] = 0.0
        self._reach(self.task.after(self.moves, action))
        self._accumulate_rewards()


class AtOnce(_Agents, ParallelEnv):
    def reset(self, seed=None, options=None):
        self._reach(())
        return self._each(self.observe(None)), self.infos

    def step(self, actions):
        self._reach(self.task.after(self.moves, actions[self.agent_selection]))
        if any(self.task.ends(self.moves)):
            self.agents = []
        seen = self._each(self.observe(None))
        return seen, self.rewards, self.terminations, self.truncations, self.infos


_KINDS = pyspiel.GameType
_GAME_TYPE = pyspiel.GameType(
    short_name="conformance_stones",
    long_name="Stones",
    dynamics=_KINDS.Dynamics.SEQUENTIAL,
    chance_mode=_KINDS.ChanceMode.DETERMINISTIC,
    information=_KINDS.Information.PERFECT_INFORMATION,
    utility=_KINDS.Utility.ZERO_SUM,
    reward_model=_KINDS.RewardModel.REWARDS,
    max_num_players=2,
    min_num_players=1,
    provides_information_state_string=False,
    provides_information_state_tensor=False,
    provides_observation_string=False,
    provides_observation_tensor=True,
    parameter_specification=vars(Stones()),
    default_loadable=False,  # keeps it out of the tests of all OpenSpiel's games
)


class SpielGame(pyspiel.Game):
    def __init__(self, params):
        self.task = task = Stones(**params)
        info = pyspiel.GameInfo(
            num_distinct_actions=NUM_ACTIONS,
            max_chance_outcomes=0,
            num_players=task.players,
            min_utility=-2 * task.reward,
            max_utility=2 * task.reward,
            max_game_length=LENGTH,
        )
        super().__init__(_GAME_TYPE, info, params)

    def new_initial_state(self):
        return _SpielState(self)

    def make_py_observer(self, iig_obs_type=None, params=None):
        return _SpielObserver()


class _SpielState(pyspiel.State):
    def __init__(self, game):
        super().__init__(game)
        self.task, self.moves = game.task, ()

    def current_player(self):
        return pyspiel.PlayerId.TERMINAL if self.is_terminal() else self.task.mover(self.moves)

    def is_terminal(self):
        return self.task.ends(self.moves)[0]

    def returns(self):
        return [self.task.total(self.moves, player) for player in range(self.task.players)]

    def _legal_actions(self, player):
        return np.flatnonzero(self.task.mask(self.moves)).tolist()

    def _apply_action(self, action):
        self.moves = self.task.after(self.moves, action)

    def _action_to_string(self, player, action):
        return str(action)

    def __str__(self):
        return str(self.moves)


class _SpielObserver:
    def __init__(self):
        self.tensor = np.zeros(np.prod(SHAPE), np.float32)
        self.dict = {"observation": self.tensor.reshape(SHAPE)}

    def set_from(self, state, player):
        self.tensor[:] = state.task.observation(state.moves).ravel()

    def string_from(self, state, player):
        return str(state)


pyspiel.register_game(_GAME_TYPE, SpielGame)
