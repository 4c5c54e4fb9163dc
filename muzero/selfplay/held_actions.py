"""Random actions that are held for heavy-tailed durations (ez-greedy; Dabney et al., 2021)."""

from typing import Any

import numpy as np
import numpy.typing as npt

from muzero.envs.base import EnvSpec, TimeStep
from muzero.replay.episode import UNKNOWN
from muzero.selfplay.exploration import Explorer
from muzero.selfplay.turn import Turn

DURATION_EXPONENT, LONGEST = 1.6, 64
"""Durations follow a Zipf distribution, of which 44 % are one step and 7 % are `LONGEST`."""
DECAY_STEPS, FINAL_FRACTION = 700, 0.05
"""The rate falls as `1 / (1 + learner step / DECAY_STEPS)`, down to this fraction."""
OVERSHOOT = 1.5
"""Continuous actions are scaled by this and clipped, so that a third are at their bounds."""


class HeldActions(Explorer):
    """Interrupts the policy with held random actions, since independent ones would cancel out.

    Before the first learner step, all actions are random. So are most actions of every other game
    while rewards are rare, and half of these games never hold an action, which suits puzzles. An
    action is released early if it changes nothing or leads back to where it began, as when walking
    into a wall or turning on the spot.

    Args:
        rate: Initial probability that a random action starts at a step, on average over the games.
    """

    def __init__(self, num_games: int, rate: float, spec: EnvSpec) -> None:
        self._rate, self._actions, limit = rate, spec.actions, spec.max_episode_steps
        index = np.arange(num_games)
        longest = LONGEST if limit is None else min(LONGEST, -(-limit // 4))
        # With a mean of about 1. Nearly greedy games reach the states that any mistake precludes.
        self._ladder = 4.0 * (1.0 - (index + 0.5) / num_games) ** 3
        self._seeks_rewards = index % 2 == 0
        self._longest = np.where(index % 4 == 2, 1, longest)
        self._left = np.zeros(num_games, np.int64)
        self._held = spec.actions.zeros(num_games)
        self._origin = np.zeros((num_games, *spec.frame_shape), spec.frame_dtype)

    def after_search(self, turn: Turn, rng: np.random.Generator) -> None:
        """Starts new random actions, and plays those that are held."""
        step, learner_step = turn.step, turn.learner_step
        rate = self._rate * max(1.0 / (1.0 + learner_step / DECAY_STEPS), FINAL_FRACTION)
        rates = rate * self._ladder if learner_step else 1.0
        rates = np.maximum(rates, self._seeks_rewards / (1.0 + turn.totals.rewarded_steps))
        self._left[~self._actions.is_valid(step.legal, self._held)] = 0
        starts = (self._left == 0) & (rng.random(len(rates)) < rates)
        if starts.any():
            fresh = self._actions.random_moves(step.legal[starts], rng)
            if self._actions.num_coordinates:
                fresh = np.clip(OVERSHOOT * fresh, -1.0, 1.0)
            duration = rng.zipf(DURATION_EXPONENT, len(fresh))
            self._held[starts], self._origin[starts] = fresh, step.frame[starts]
            self._left[starts] = np.minimum(duration, self._longest[starts])
        is_held = self._left > 0
        self._left -= is_held
        turn.action[is_held] = self._held[is_held]
        # They have no policy target, so that returns can stop before them.
        turn.policy[is_held] = 0.0
        turn.has_policy[is_held] = False
        turn.behaviour[is_held] = UNKNOWN

    def observe(self, turn: Turn, after: TimeStep) -> None:
        """Ends the held actions whose episodes ended with this step, or that lead nowhere."""
        if not self._left.any():
            return
        is_over = after.terminated | after.truncated
        for frame in (turn.step.frame, self._origin):
            is_over |= (after.frame == frame).reshape(len(frame), -1).all(1)
        self._left[is_over] = 0

    def state(self) -> dict[str, npt.NDArray[Any]]:
        """Returns the arrays for `restore`."""
        return {name: x.copy() for name, x in self._arrays().items()}

    def restore(self, arrays: dict[str, npt.NDArray[Any]]) -> None:
        """Restores the result of `state`. Without it, no action is held."""
        for name, array in self._arrays().items():
            array[:] = arrays.get(name, 0)

    def _arrays(self) -> dict[str, npt.NDArray[Any]]:
        return {"held_left": self._left, "held_action": self._held, "held_origin": self._origin}
