"""Converts the observations and actions of PettingZoo's agents, with the spaces that a run saved.

Agents may have different spaces: observations are flattened and padded to the longest, and actions
that an agent lacks are illegal for it.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from math import prod
from typing import Any

from gymnasium import Space

from muzero.config.environments import GymConfig
from muzero.envs.base import BoolArray, FloatArray
from muzero.envs.gym.actions import MOST_COUNTED, GymActions
from muzero.envs.gym.creation import describe_error
from muzero.envs.gym.frames import MASK, GymFrames
from muzero.envs.gym.masks import MISSING_MASK
from muzero.envs.gym.pettingzoo import possible_agents
from muzero.envs.gym.spaces import SpaceChanges, describe_space, key_order
from muzero.envs.interface import reading_interface

AGENTS = "agents"
"""Entry of `env.interface`: the name, observation space and action space of each seat."""
MOST_COMBINATIONS = 2**16
"""Most combinations of choices in an agent's action. Every stored move has a number for each."""
_ADVISED_BINS = (3, 2)

_Pair = tuple[Space[Any], Space[Any]]


class AgentSpaces:
    """The converters of each seat.

    Args:
        saved: The entry `AGENTS`, whose order of seats and keys, and whose bounds, are used. The
            converters are the environment's own if it is None, or if `changes` has errors.

    Raises:
        ValueError: A space is not supported.
    """

    def __init__(self, config: GymConfig, env: Any, saved: list[Any] | None = None) -> None:
        self.name, self.changes = config.id, SpaceChanges()
        pairs = current = {agent: _spaces_of(env, agent) for agent in possible_agents(env)}
        if saved is not None:
            with reading_interface():
                restored = self._restore(saved, current)
            pairs = current if self.changes.errors else restored
        self.agents = list(pairs)
        self.seat_of = {agent: seat for seat, agent in enumerate(pairs)}
        self.described = [[str(agent), *map(describe_space, pair)] for agent, pair in pairs.items()]
        """The value of the entry `AGENTS`."""
        plain = replace(config, num_players=1, interface=None, previous_action=False)
        self.frames = [GymFrames(seen, plain) for seen, _ in pairs.values()]
        self.actions = _discrete_actions(config, [space for _, space in pairs.values()])
        for seat, (agent, actions) in enumerate(zip(pairs, self.actions, strict=True)):
            masks = actions.masks
            masks.layout, masks.warns = config.mask_layout, seat == 0
            masks.is_reordered = key_order(actions.space) != key_order(current[agent][1])
        self._masked_seats: set[int] = set()
        self.num_features = max(prod(frames.frame_shape) for frames in self.frames)
        self.num_actions = max(actions.num_actions for actions in self.actions)

    @property
    def action_factors(self) -> tuple[int, ...]:
        """The choices that all agents' actions consist of, if there are many combinations."""
        factors, *others = {actions.factors for actions in self.actions}
        return factors if self.num_actions > MOST_COUNTED and not others else ()

    def read(
        self, seat: int, observation: Any, info: Any, features: FloatArray, legal: BoolArray
    ) -> None:
        """Like `SeatGame.observe`, for an agent's observation and `info`."""
        self.read_features(seat, observation, features)
        actions, holder = self.actions[seat], info if MASK in info else observation
        if isinstance(holder, Mapping) and MASK in holder:
            self._masked_seats.add(seat)
            legal[: actions.num_actions] = actions.legal(holder[MASK], MASK)
        elif seat in self._masked_seats:
            where = f"now for {self.agents[seat]}"
            raise ValueError(f"{self.name}: {MISSING_MASK.format(where=where)}")
        else:
            legal[: actions.num_actions] = True

    def read_features(self, seat: int, observation: Any, features: FloatArray) -> None:
        """Writes an agent's observation to the start of `features`."""
        frames = self.frames[seat]
        frame = frames.frame(observation)
        features[: frame.size] = frame.ravel() * frames.observation_scale
        if not frames.is_finite(frame):
            raise ValueError(f"{self.name}: for {self.agents[seat]}, {frames.non_finite(frame)}")

    def _restore(self, saved: list[Any], current: dict[Any, _Pair]) -> dict[Any, _Pair]:
        names, agents = [name for name, _, _ in saved], {str(agent): agent for agent in current}
        if sorted(names) != sorted(agents):
            self.changes.errors.append(f"the agents were {names} and are now {list(agents)}")
            return current
        restore, pairs = self.changes.restore, {}
        for name, observation, action in saved:
            seen, taken = current[agents[name]]
            pairs[agents[name]] = (
                restore(observation, seen, f"observation[{name!r}]"),
                restore(action, taken, f"action[{name!r}]"),
            )
        return pairs


def _spaces_of(env: Any, agent: Any) -> _Pair:
    try:
        return env.observation_space(agent), env.action_space(agent)
    except Exception as error:
        raise ValueError(
            f"{type(env.unwrapped).__name__} gives no spaces for {agent!r} "
            f"({describe_error(error)}); define the methods observation_space(self, agent) and "
            "action_space(self, agent) for all possible_agents"
        ) from error


def _discrete_actions(config: GymConfig, spaces: Sequence[Space[Any]]) -> list[GymActions]:
    """Returns each space's converter. Raises ValueError, with bins that fit all, if it has none."""

    def converters(bins: int | None) -> list[GymActions]:
        return [GymActions(config.id, s, bins, most_counted=MOST_COMBINATIONS) for s in spaces]

    found = converters(config.action_bins)
    unfit = next((actions for actions in found if actions.form.is_row), None)
    if unfit is None:
        return found
    fitting = (n for n in _ADVISED_BINS if not any(each.form.is_row for each in converters(n)))
    fix = "give the agent fewer choices per step, or split its action into several turns"
    if (bins := next(fitting, None)) is not None:
        fix = f"set env.action_bins={bins}, which gives each continuous dimension {bins} values"
    problem = f"has {prod(unfit.sizes):,} combinations" if all(unfit.sizes) else "is continuous"
    raise ValueError(
        f"env.id={config.id} has the action space {unfit.space}, which {problem}, but games with "
        f"seats need discrete actions with at most {MOST_COMBINATIONS:,} combinations; {fix}"
    )
