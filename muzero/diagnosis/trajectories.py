"""Fresh trajectories played by a trained agent.

Shapes: `T` time steps, `B` environments, `A` actions, `*O` observation.
"""

from collections.abc import Collection
from dataclasses import dataclass
from typing import Any, NamedTuple

import numpy as np
import numpy.typing as npt

from mcts.base import BoolArray, FloatArray
from muzero.envs.actions import ActionArray
from muzero.envs.base import BatchedEnv, TimeStep
from muzero.envs.stacking import FrameStack
from muzero.envs.states import states_of
from muzero.evaluation.agent import Agent
from muzero.inference.rules import model_input

MAX_OPENING_MOVES = 4
"""Two-player games start with up to this many random moves; otherwise they would be identical."""


class Snapshot(NamedTuple):
    """The state of all environments at one time step."""

    env_state: dict[str, Any]
    observation: npt.NDArray[Any]


class Transition(NamedTuple):
    """One step of `B` environments."""

    reward: FloatArray
    """`[B]`, from the point of view of the player who moved."""
    discount: FloatArray
    """`[B]`: negative if the opponent moves next, 0 if the episode terminated."""
    ended: BoolArray
    """`[B]` whether the episode terminated or was truncated."""
    next_value: FloatArray
    """`[B]` the network's value of the observation that followed, before any reset."""


class Player:
    """Steps a batch of environments and keeps their stacked observations."""

    def __init__(self, env: BatchedEnv, agent: Agent, discount: float) -> None:
        self.env, self.agent, self.discount = env, agent, discount
        self._stack = FrameStack(env.spec, env.batch_size)
        self._now: TimeStep

    @property
    def observation(self) -> npt.NDArray[Any]:
        """The current observations `[B, *O]`."""
        return self._stack.observation

    @property
    def legal(self) -> BoolArray:
        """The current legal action mask `[B, A]`."""
        return self._now.legal

    @property
    def playing(self) -> BoolArray:
        """The environments `[B]` that do not wait for a reset."""
        return self._now.playing

    def reset(self, seed: int) -> None:
        """Starts a new episode in every environment."""
        self._now = self.env.reset(seed)
        self._stack.reset_rows(np.ones(self.env.batch_size, np.bool_), self._now.frame)

    def snapshot(self) -> Snapshot:
        """Returns a state for `restore`."""
        return Snapshot(self.env.state(), self.observation)

    def restore(self, snapshot: Snapshot) -> None:
        """Returns to a snapshot. Raises ValueError if the environment cannot reproduce it."""
        self._now = self.env.restore(snapshot.env_state)
        self._stack.restore(snapshot.observation)

    def choose(self) -> ActionArray:
        """Returns the agent's actions."""
        states = states_of(self.env, list(range(self.env.batch_size)))
        return self.agent.act(self.observation, self.legal, states)

    def step(self, actions: ActionArray) -> Transition:
        """Plays one action in every environment."""
        mover, step = self._now.to_play, self.env.step(actions)
        frame, to_play = step.frame.copy(), step.to_play.copy()
        if step.final_frame is not None and step.final_to_play is not None:
            frame[step.truncated] = step.final_frame[step.truncated]
            to_play[step.truncated] = step.final_to_play[step.truncated]
        self._stack.push(frame)
        legal = step.legal & ~step.truncated[:, None]
        if step.final_legal is not None:
            legal[step.truncated] = step.final_legal[step.truncated]
        model = self.agent.model
        next_value = model.values(model_input(model, self.observation, legal)).copy()
        ended = step.terminated | step.truncated
        self._stack.reset_rows(ended, step.frame)
        self._now = step
        sign = np.where(to_play == mover, 1.0, -1.0)
        return Transition(step.reward, sign * self.discount * ~step.terminated, ended, next_value)


@dataclass(frozen=True, slots=True)
class Trajectories:
    """Consecutive steps of `B` environments; each array starts with `[T, B]`."""

    observation: npt.NDArray[Any]
    legal: BoolArray
    action: ActionArray
    is_searched: BoolArray
    """False for the random opening moves."""
    reward: FloatArray
    ended: BoolArray
    passes: BoolArray
    """Whether the other player moves next."""
    returns: FloatArray
    """Discounted returns, bootstrapped with the network's value where the data end."""
    snapshots: list[Snapshot]


def discounted_returns(transitions: list[Transition]) -> FloatArray:
    """Returns `[T, B]` returns, bootstrapped at truncations and after the last step."""
    returns = np.zeros((len(transitions), len(transitions[0].reward)))
    following = transitions[-1].next_value
    for time, (reward, discount, ended, next_value) in reversed(list(enumerate(transitions))):
        following = returns[time] = reward + discount * np.where(ended, next_value, following)
    return returns


def collect(
    player: Player, num_steps: int, snapshot_times: Collection[int], rng: np.random.Generator
) -> Trajectories:
    """Plays `num_steps` steps in every environment; the agent takes both seats of a game."""
    spec, batch_size = player.env.spec, player.env.batch_size
    longest_opening = MAX_OPENING_MOVES if spec.num_players == 2 else 0
    player.reset(int(rng.integers(2**31)))
    opening_left = rng.integers(longest_opening + 1, size=batch_size)
    steps, transitions, snapshots = [], [], []
    for time in range(num_steps):
        if time in snapshot_times:
            snapshots.append(player.snapshot())
        action, is_opening = player.choose(), opening_left > 0
        action[is_opening] = spec.actions.random_moves(player.legal, rng)[is_opening]
        steps.append((player.observation, player.legal, action, ~is_opening & player.playing))
        transitions.append(player.step(action))
        new_opening = rng.integers(longest_opening + 1, size=batch_size)
        opening_left = np.where(transitions[-1].ended, new_opening, opening_left - 1)
    observation, legal, action, is_searched = map(np.stack, zip(*steps, strict=True))
    reward, discount, ended, _ = map(np.stack, zip(*transitions, strict=True))
    returns = discounted_returns(transitions)
    return Trajectories(
        observation, legal, action, is_searched, reward, ended, discount < 0.0, returns, snapshots
    )
