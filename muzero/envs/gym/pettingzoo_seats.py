"""PettingZoo's AEC and Parallel environments as games with seats, one for each possible agent.

Agents may have different spaces: observations are flattened and padded to the longest, and actions
that an agent lacks are illegal for it.
"""

import sys
from collections.abc import Mapping, Sequence
from contextlib import closing
from copy import deepcopy
from dataclasses import replace
from math import prod
from typing import Any

import gymnasium
import numpy as np

from muzero.config.environments import GymConfig
from muzero.envs.base import BoolArray, EnvSpec, FloatArray
from muzero.envs.gym.actions import MOST_COUNTED, GymActions
from muzero.envs.gym.creation import describe_error, import_id, prepare_rendering
from muzero.envs.gym.frames import MASK, GymFrames
from muzero.envs.gym.pettingzoo import AECAdapter, find_creator, is_pettingzoo, why_not_two_player
from muzero.envs.gym.pettingzoo_rewards import NotZeroSum
from muzero.envs.gym.spaces import describe_space
from muzero.envs.interface import changed_error, saved_interface, with_interface
from muzero.envs.named_objects import load_named
from muzero.envs.seats import TERMINATED, TRUNCATED, SeatBatch, SeatGame, seat_spec

NUM_PROBE_MOVES = 200
"""Random moves in which a two-player game may show that it is not zero-sum."""


def _create(config: GymConfig) -> Any:
    """Returns the configured PettingZoo environment, or None if it is of another kind."""
    if config.library == "envpool":
        return None
    prepare_rendering()
    creator = None if config.factory is None else load_named(config.factory, "env.factory")
    if creator is None:
        import_id(config)
    try:
        creator = creator or find_creator(config.id)
        may_be_one = config.seats or "pettingzoo" in sys.modules
        env = None if creator is None or not may_be_one else creator(**deepcopy(config.kwargs))
    except Exception as error:
        raise ValueError(
            f"cannot make env.id={config.id} with env.kwargs={config.kwargs}: "
            f"{describe_error(error)}"
        ) from error
    if is_pettingzoo(env):
        return env
    if isinstance(env, gymnasium.Env | gymnasium.vector.VectorEnv):
        env.close()
    return None


def why_seats(config: GymConfig) -> str | None:
    """Returns why the environment needs seats; None if it does not, or cannot be created."""
    try:
        env = _create(config)
    except ValueError:  # the usual adapter reports it
        return None
    if env is None:
        return None
    with closing(env):
        if any(kind.__name__ == "RLCardBase" for kind in type(env.unwrapped).__mro__):
            return "players have hidden cards"
        return why_not_two_player(env) or _why_not_zero_sum(AECAdapter(env), config)


def _why_not_zero_sum(env: AECAdapter, config: GymConfig) -> str | None:
    rng, is_over = np.random.default_rng(0), True
    try:
        actions = GymActions(config.id, env.action_space, config.action_bins)
        for move in range(NUM_PROBE_MOVES):
            if is_over:
                _, info = env.reset(seed=move)
            legal = np.ones(actions.num_actions, np.bool_)
            if MASK in info:
                legal = actions.legal(info[MASK], MASK)
            action = actions.to_env(actions.form.random_move(legal, rng))
            _, _, terminated, truncated, info = env.step(action)
            is_over = terminated or truncated
    except NotZeroSum:
        return "it is not zero-sum"
    except Exception:  # the usual adapter reports it, with the step and the seed
        return None
    return None


class AgentSpaces:
    """Converts the observations and actions of each agent.

    Raises:
        ValueError: A space is not supported.
    """

    def __init__(self, config: GymConfig, env: Any) -> None:
        self.name, self.agents = config.id, list(env.possible_agents)
        self.seat_of = {agent: seat for seat, agent in enumerate(self.agents)}
        pairs = [(env.observation_space(agent), env.action_space(agent)) for agent in self.agents]
        self.described = [
            [str(agent), *map(describe_space, pair)]
            for agent, pair in zip(self.agents, pairs, strict=True)
        ]
        """The agents and their spaces, for `env.interface`."""
        plain = replace(config, num_players=1, interface=None, previous_action=False)
        self._frames = [GymFrames(seen, plain) for seen, _ in pairs]
        self.actions = [GymActions(config.id, space, config.action_bins) for _, space in pairs]
        for actions in self.actions:
            if actions.form.is_row:
                raise ValueError(
                    f"env.id={config.id} has the action space {actions.space}, but games with "
                    f"seats need discrete actions, or at most {MOST_COUNTED:,} combinations of "
                    "choices; discretize continuous ones, such as with env.action_bins=3"
                )
        self.num_features = max(prod(frames.frame_shape) for frames in self._frames)
        self.num_actions = max(actions.num_actions for actions in self.actions)

    def read(
        self, seat: int, observation: Any, info: Any, features: FloatArray, legal: BoolArray
    ) -> None:
        """Like `SeatGame.observe`, for an agent's observation and `info`."""
        frames, actions = self._frames[seat], self.actions[seat]
        frame = frames.frame(observation)
        features[: frame.size] = frame.ravel() * frames.observation_scale
        if not frames.is_finite(frame):
            raise ValueError(f"{self.name}: for {self.agents[seat]}, {frames.non_finite(frame)}")
        holder = info if MASK in info else observation
        has_mask = isinstance(holder, Mapping) and MASK in holder
        legal[: actions.num_actions] = actions.legal(holder[MASK], MASK) if has_mask else True


class _PettingZooSeats(SeatGame):
    """The parts that both APIs share."""

    def __init__(self, env: Any, spaces: AgentSpaces) -> None:
        self._env, self._spaces = env, spaces

    def reset(self, seed: int) -> None:
        self._call(self._reset, seed % 2**31)

    def step(self, action: int) -> Sequence[float] | None:
        rewards: Sequence[float] | None
        rewards = self._call(self._step, self._spaces.actions[self.seat].to_env(action))
        return rewards

    def close(self) -> None:
        self._env.close()

    def _reset(self, seed: int) -> None:
        raise NotImplementedError

    def _step(self, action: Any) -> Sequence[float] | None:
        raise NotImplementedError

    def _call(self, method: Any, argument: Any) -> Any:
        try:
            return method(argument)
        except Exception as error:
            raise ValueError(
                f"{self._spaces.name}: the environment raised {describe_error(error)} in "
                f"{method.__name__.lstrip('_')}({argument})"
            ) from error


class AECSeats(_PettingZooSeats):
    """An AEC environment. An agent gets its rewards from `last`, when its turn comes again."""

    def _reset(self, seed: int) -> None:
        self._env.reset(seed=seed)
        self._settle()

    def _step(self, action: Any) -> Sequence[float]:
        self._env.step(action)
        return self._settle()

    def observe(self, features: FloatArray, legal: BoolArray) -> None:
        """Writes the selected agent's observation and mask."""
        env, agent = self._env, self._env.agent_selection
        self._spaces.read(self.seat, env.observe(agent), env.infos[agent], features, legal)

    def _settle(self) -> list[float]:
        """Removes the agents that have finished, until a live one is selected."""
        env, rewards = self._env, [0.0] * len(self._spaces.agents)
        left: list[tuple[int, int]] = []
        self.left, self.seat = left, -1
        while env.agents:
            seat = self._spaces.seat_of[env.agent_selection]
            _, reward, terminated, truncated, _ = env.last(observe=False)
            if not (terminated or truncated):
                rewards[seat] += float(reward)
                self.seat = seat
                break
            if seat in dict(left):  # it would be selected forever
                raise ValueError(
                    f"{env.agent_selection} has finished, but step(None) does not remove it from "
                    "agents; call self._was_dead_step(action) for such an agent"
                )
            rewards[seat] += float(reward)
            left.append((seat, TERMINATED if terminated else TRUNCATED))
            env.step(None)
        return rewards


class ParallelSeats(_PettingZooSeats):
    """A Parallel environment. The agents choose in turn, and it steps once all have chosen."""

    def _reset(self, seed: int) -> None:
        self._observations, self._infos = self._env.reset(seed=seed)
        self._begin_round(list(self._env.agents))

    def _step(self, action: Any) -> Sequence[float] | None:
        seat_of, chosen, waiting = self._spaces.seat_of, self._chosen, self._agents
        chosen[waiting[len(chosen)]], self.left = action, ()
        if len(chosen) < len(waiting):
            self.seat = seat_of[waiting[len(chosen)]]
            return None
        self._observations, rewards, terminated, truncated, self._infos = self._env.step(chosen)
        ends = {agent: TRUNCATED for agent, has_ended in truncated.items() if has_ended}
        ends |= {agent: TERMINATED for agent, has_ended in terminated.items() if has_ended}
        self.left = [(seat_of[agent], end) for agent, end in ends.items()]
        self._begin_round([agent for agent in self._env.agents if agent not in ends])
        return [float(rewards.get(agent, 0.0)) for agent in self._spaces.agents]

    def observe(self, features: FloatArray, legal: BoolArray) -> None:
        """Writes the next agent's observation and mask, which no choice of this round affects."""
        agent = self._spaces.agents[self.seat]
        info = self._infos.get(agent, {})
        self._spaces.read(self.seat, self._observations[agent], info, features, legal)

    def _begin_round(self, agents: list[Any]) -> None:
        self._agents = agents
        self._chosen: dict[Any, Any] = {}
        self.seat = self._spaces.seat_of[agents[0]] if agents else -1


def _required(config: GymConfig) -> Any:
    if (env := _create(config)) is None:
        raise ValueError(
            "env.seats=true needs an OpenSpiel game or a PettingZoo environment, but "
            f"env.id={config.id} is neither; set env.seats=false"
        )
    return env


def agent_spaces(config: GymConfig) -> AgentSpaces:
    """Returns the converters of the environment. Raises ValueError if a saved run had others."""
    with closing(_required(config)) as env:
        spaces = AgentSpaces(config, env)
    saved = saved_interface(config).get("agents", spaces.described)
    if saved != spaces.described:
        change = f"the agents and their spaces were {saved} and are now {spaces.described}"
        raise changed_error(config, [change], _spec(config, spaces).frame_shape, spaces.num_actions)
    return spaces


def describe_env(config: GymConfig) -> GymConfig:
    """Returns `config` with the agents and their spaces saved in `env.interface`."""
    return with_interface(config, agents=agent_spaces(config).described)


def make_spec(config: GymConfig) -> EnvSpec:
    """Returns the spec of the configured environment. Raises ValueError if it is unsupported."""
    return _spec(config, agent_spaces(config))


def _spec(config: GymConfig, spaces: AgentSpaces) -> EnvSpec:
    return seat_spec(
        config,
        num_features=spaces.num_features,
        num_seats=len(spaces.agents),
        num_actions=spaces.num_actions,
        max_episode_steps=config.max_episode_steps,
    )


def make_batch(config: GymConfig, batch_size: int) -> SeatBatch:
    """Returns `batch_size` games. Raises ValueError if the environment is unsupported."""
    spaces, envs = agent_spaces(config), [_required(config) for _ in range(batch_size)]
    if len({id(env.unwrapped) for env in envs}) < batch_size:
        raise ValueError(
            f"{config.id} returns the same environment at every call, but a run steps many of "
            "them at once; create it inside the function"
        )
    kind = AECSeats if isinstance(envs[0], sys.modules["pettingzoo"].AECEnv) else ParallelSeats
    return SeatBatch(config, _spec(config, spaces), [kind(env, spaces) for env in envs])
