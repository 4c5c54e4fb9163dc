"""PettingZoo's AEC and Parallel environments as games with seats, one for each possible agent."""

import inspect
import sys
from collections.abc import Sequence
from contextlib import closing, suppress
from copy import deepcopy
from dataclasses import replace
from typing import Any

import gymnasium
import numpy as np

from muzero.config.environments import GymConfig
from muzero.envs.base import BoolArray, EnvSpec, FloatArray
from muzero.envs.display import format_action
from muzero.envs.gym.actions import GymActions
from muzero.envs.gym.agent_spaces import AGENTS, AgentSpaces
from muzero.envs.gym.creation import describe_error, import_id, prepare_rendering
from muzero.envs.gym.frames import MASK
from muzero.envs.gym.generators import SeedMixer
from muzero.envs.gym.information import measure_information
from muzero.envs.gym.pettingzoo import (
    AECAdapter,
    find_creator,
    is_pettingzoo,
    is_simultaneous,
    why_not_two_player,
)
from muzero.envs.gym.pettingzoo_rewards import NotZeroSum, RewardLedger
from muzero.envs.gym.players import shows_two_players
from muzero.envs.interface import changed_error, changed_warning, saved_interface, with_interface
from muzero.envs.named_objects import load_named
from muzero.envs.seats import (
    STANDARDIZES,
    STEPS_PER_ROUND,
    TERMINATED,
    TRUNCATED,
    SeatBatch,
    SeatGame,
    seat_spec,
)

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
    elif _needs_num_envs(creator) and "num_envs" not in config.kwargs:  # a batched simulator
        return None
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


def _needs_num_envs(factory: Any) -> bool:
    with suppress(ValueError):  # a class written in C may have no signature
        parameter = inspect.signature(factory).parameters.get("num_envs")
        return parameter is not None and parameter.default is parameter.empty
    return False


def why_seats(config: GymConfig) -> str | None:
    """Returns why the environment needs seats; None if it does not, or cannot be created."""
    try:
        env = _create(config)
        if env is None:
            return _why_private(config)
    except ValueError:  # the usual adapter reports it
        return None
    with closing(env):
        if reason := why_not_two_player(env):
            return reason
        if is_simultaneous(env):
            return 'players move simultaneously (metadata["is_parallelizable"])'
        if reason := _why_not_zero_sum(AECAdapter(env), config):
            return reason
    with suppress(ValueError):  # likewise
        return _why_private(config)
    return None


def _why_private(config: GymConfig) -> str | None:
    """Returns the evidence that the two players of a game know different things."""
    if config.library == "envpool" or not (config.num_players == 2 or shows_two_players(config)):
        return None
    return measure_information(replace(config, num_players=2, seats=False)).private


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


class _PettingZooSeats(SeatGame):
    """The parts that both APIs share."""

    def __init__(self, env: Any, spaces: AgentSpaces) -> None:
        self._env, self._spaces = env, spaces
        self._observations: dict[Any, Any] = {}
        self._mixer = SeedMixer(env)

    def reset(self, seed: int) -> None:
        self._mixer.mix(seed)
        self._call(self._reset, seed % 2**31)

    def step(self, action: int) -> Sequence[float] | None:
        rewards: Sequence[float] | None
        rewards = self._call(self._step, self._spaces.actions[self.seat].to_env(action))
        return rewards

    def observe_final(self, seat: int, features: FloatArray) -> bool:
        observation = self._observations.get(self._spaces.agents[seat])
        if observation is not None:
            self._spaces.read_features(seat, observation, features)
        return observation is not None

    def seen(self) -> Any:
        """Returns the observation of the seat to move, as the environment gives it."""
        raise NotImplementedError

    def action_name(self, action: int) -> str:
        """Returns the environment's name of an action of the seat to move, or else its value."""
        own = self._spaces.actions[self.seat].to_env(action)
        named = getattr(self._env.unwrapped, "action_to_string", None)
        return format_action(own) if named is None else str(named(own))

    def close(self) -> None:
        self._env.close()

    def _seat_of(self, agent: Any) -> int:
        if agent not in self._spaces.seat_of:
            raise ValueError(f"{agent!r} is not in possible_agents, which must list every agent")
        return self._spaces.seat_of[agent]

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
    """An AEC environment. An agent gets its rewards when its turn comes again.

    One that has left, or whose game is truncated, has no such turn and gets them at once. Only
    where moves are simultaneous does every agent's final observation show the start of its turn.
    """

    def _reset(self, seed: int) -> None:
        self._env.reset(seed=seed)
        self._ledger, self._is_simultaneous = RewardLedger(), is_simultaneous(self._env)
        self._settle()

    def _step(self, action: Any) -> Sequence[float]:
        self._env.step(action)
        self._ledger.update(self._env)
        return self._settle()

    def observe(self, features: FloatArray, legal: BoolArray) -> None:
        """Writes the selected agent's observation and mask."""
        env, agent = self._env, self._env.agent_selection
        self._spaces.read(self.seat, env.observe(agent), env.infos[agent], features, legal)

    def seen(self) -> Any:
        """Returns the selected agent's observation."""
        return self._env.observe(self._env.agent_selection)

    def truncate(self) -> Sequence[float]:
        """Pays the waiting agents, some of which may have terminated before their turn."""
        env, rewards = self._env, [0.0] * len(self._spaces.agents)
        for agent in env.agents:
            seat = self._seat_of(agent)
            if seat != self.seat:
                rewards[seat] = self._ledger.pay_out_of_turn(env, agent)
            if env.terminations[agent]:
                self.left = [*self.left, (seat, TERMINATED)]
            elif self._is_simultaneous or seat == self.seat:
                self._observations[agent] = env.observe(agent)
        return rewards

    def _settle(self) -> list[float]:
        """Removes the agents that have finished, until a live one is selected."""
        env, rewards = self._env, [0.0] * len(self._spaces.agents)
        left: list[tuple[int, int]] = []
        self.left, self.seat, self._observations = left, -1, {}
        if len(env.agents) < len(rewards):
            for seat, agent in enumerate(self._spaces.agents):
                if agent not in env.agents:
                    rewards[seat] = self._ledger.pay_out_of_turn(env, agent)
        if env.agents and all(env.terminations[agent] for agent in env.agents):
            # Nothing is left to select, and many games do not implement `step(None)`.
            for agent in env.agents:
                seat = self._seat_of(agent)
                rewards[seat] += self._ledger.pay(agent, float(env._cumulative_rewards[agent]))
                left.append((seat, TERMINATED))
            return rewards
        while env.agents:
            agent = env.agent_selection
            seat = self._seat_of(agent)
            _, reward, terminated, truncated, _ = env.last(observe=False)
            if seat in dict(left) and (terminated or truncated):  # it would be selected forever
                raise ValueError(
                    f"{agent} has finished, but step(None) does not remove it from agents; call "
                    "self._was_dead_step(action) for such an agent"
                )
            rewards[seat] += self._ledger.pay(agent, float(reward))
            if not (terminated or truncated):
                self.seat = seat
                break
            if not terminated and self._is_simultaneous:
                self._observations[agent] = env.observe(agent)
            left.append((seat, TERMINATED if terminated else TRUNCATED))
            env.step(None)
        return rewards


class ParallelSeats(_PettingZooSeats):
    """A Parallel environment. The agents choose in turn, and it steps once all have chosen."""

    def _reset(self, seed: int) -> None:
        self._observations, self._infos = self._env.reset(seed=seed)
        self._begin_round(list(self._env.agents))

    def _step(self, action: Any) -> Sequence[float] | None:
        seat_of, chosen, waiting = self._seat_of, self._chosen, self._agents
        chosen[waiting[len(chosen)]], self.left = action, ()
        self.has_stepped = len(chosen) == len(waiting)
        if not self.has_stepped:
            self.seat = seat_of(waiting[len(chosen)])
            return None
        self._observations, rewards, terminated, truncated, self._infos = self._env.step(chosen)
        ends = {agent: TRUNCATED for agent, has_ended in truncated.items() if has_ended}
        ends |= {agent: TERMINATED for agent, has_ended in terminated.items() if has_ended}
        self.left = [(seat_of(agent), end) for agent, end in ends.items()]
        self._begin_round([agent for agent in self._env.agents if agent not in ends])
        return [float(rewards.get(agent, 0.0)) for agent in self._spaces.agents]

    def observe(self, features: FloatArray, legal: BoolArray) -> None:
        """Writes the next agent's observation and mask, which no choice of this round affects."""
        agent = self._spaces.agents[self.seat]
        info = self._infos.get(agent, {})
        self._spaces.read(self.seat, self._observations[agent], info, features, legal)

    def seen(self) -> Any:
        """Returns the next agent's observation."""
        return self._observations[self._spaces.agents[self.seat]]

    def _begin_round(self, agents: list[Any]) -> None:
        self._agents = agents
        self._chosen: dict[Any, Any] = {}
        self.seat = self._seat_of(agents[0]) if agents else -1


def _required(config: GymConfig) -> Any:
    if (env := _create(config)) is None:
        if private := _why_private(config):
            raise ValueError(
                f"{config.name} has hidden information: {private}. That needs algorithm=seats, "
                "which takes PettingZoo and OpenSpiel games, so write it as a PettingZoo AECEnv. "
                "If it is meant to be public, add it to the observation. env.seats=false trains "
                "the game as it is, but gives an agent that can be exploited"
            )
        raise ValueError(
            "env.seats=true needs an OpenSpiel game or a PettingZoo environment, but "
            f"env.id={config.id} is neither; remove algorithm=seats or env.seats=true"
        )
    return env


def _is_aec(env: Any) -> bool:
    return isinstance(env, sys.modules["pettingzoo"].AECEnv)


def agent_spaces(config: GymConfig) -> AgentSpaces:
    """Returns the converters with the saved spaces. Raises ValueError if those no longer fit."""
    spaces = compared_spaces(config, saved_interface(config).get(AGENTS))
    if errors := spaces.changes.errors:
        raise changed_error(config, errors, _spec(config, spaces).frame_shape, spaces.num_actions)
    return spaces


def compared_spaces(config: GymConfig, saved: list[Any] | None) -> AgentSpaces:
    """Returns the converters, whose `changes` compare the environment with the `saved` agents."""
    with closing(_required(config)) as env:
        return AgentSpaces(config, env, saved)


def describe_env(config: GymConfig) -> GymConfig:
    """Returns `config` with the agents and their spaces saved in `env.interface`."""
    with closing(_required(config)) as env:
        agents = AgentSpaces(config, env).described
        steps = len(agents) if _is_aec(env) else 1
    return with_interface(config, **{AGENTS: agents, STANDARDIZES: True, STEPS_PER_ROUND: steps})


def make_spec(config: GymConfig) -> EnvSpec:
    """Returns the spec of the configured environment. Raises ValueError if it is unsupported."""
    return _spec(config, agent_spaces(config))


def _spec(config: GymConfig, spaces: AgentSpaces) -> EnvSpec:
    return seat_spec(
        config,
        num_features=spaces.num_features,
        num_seats=len(spaces.agents),
        num_actions=spaces.num_actions,
        action_factors=spaces.action_factors,
        max_episode_steps=config.max_episode_steps,
        warnings=tuple(map(changed_warning, spaces.changes.warnings)),
    )


def make_seats(config: GymConfig) -> AECSeats | ParallelSeats:
    """Returns one game. Raises ValueError if the environment is unsupported."""
    spaces, env = agent_spaces(config), _required(config)
    return AECSeats(env, spaces) if _is_aec(env) else ParallelSeats(env, spaces)


def make_batch(config: GymConfig, batch_size: int) -> SeatBatch:
    """Returns `batch_size` games. Raises ValueError if the environment is unsupported."""
    spaces, envs = agent_spaces(config), [_required(config) for _ in range(batch_size)]
    if len({id(env.unwrapped) for env in envs}) < batch_size:
        raise ValueError(
            f"{config.id} returns the same environment at every call, but a run steps many of "
            "them at once; create it inside the function"
        )
    kind = AECSeats if _is_aec(envs[0]) else ParallelSeats
    return SeatBatch(config, _spec(config, spaces), [kind(env, spaces) for env in envs])
