"""Tests in self-play what a run has concluded about its task from random play."""

from collections.abc import Callable
from enum import Enum, auto
from typing import Any

import numpy.typing as npt

from muzero.envs.base import TimeStep
from muzero.envs.task.loops import LoopFinder
from muzero.envs.task.outcomes import MIN_CONTRADICTIONS, OutcomeCheck
from muzero.selfplay.turn import Turn


class Guess(Enum):
    """A property of a task that trained play can refute."""

    NO_CHANCE = auto()
    """An action always has the same outcome at the same observation."""
    USELESS_LOOPS = auto()
    """Returning to an observation never pays."""


class GuessChecks:
    """Compares the moves of `B` games with the run's guesses, and counts the evidence in `Totals`.

    Args:
        assumes_no_chance: Whether to test `Guess.NO_CHANCE`.
        idle_reward: See `SearchConfig.idle_reward`. Unless it is None, loops are assumed useless.
        check_observation: Receives each batch of observations; see `ConversionCheck`.
    """

    def __init__(
        self,
        num_games: int,
        *,
        assumes_no_chance: bool,
        idle_reward: float | None,
        check_observation: Callable[[npt.NDArray[Any]], None] | None,
    ) -> None:
        self._num_games = num_games
        self._outcomes = OutcomeCheck() if assumes_no_chance else None
        self._idle_reward = idle_reward
        self._loops = LoopFinder(num_games)
        self._check_observation = check_observation

    def forget_episodes(self) -> None:
        """Discards what is known of the running episodes, for when all of them start again."""
        self._loops = LoopFinder(self._num_games)

    def check_observations(self, turn: Turn) -> None:
        """Tests whether the network can read the positions that it will train on."""
        if self._check_observation is not None and turn.is_sampled.any():
            self._check_observation(turn.observation[turn.is_sampled])

    def refuted(self, turn: Turn, after: TimeStep) -> set[Guess]:
        """Returns the guesses that these moves refute, which are not tested again."""
        refuted = set()
        if self._idle_reward is not None:
            loops = self._loops.add(turn.step, turn.action, after.reward, after)
            if loops.why_waiting_pays(self._idle_reward):
                turn.totals.useful_loops += 1
                self._idle_reward = None
                refuted.add(Guess.USELESS_LOOPS)

        if self._outcomes is not None:
            turn.totals.contradictions += self._outcomes.add(
                turn.observation, turn.action, after, turn.moves, turn.step.playing
            )
            if turn.totals.contradictions >= MIN_CONTRADICTIONS:
                self._outcomes = None
                refuted.add(Guess.NO_CHANCE)
        return refuted

    def state(self) -> dict[str, npt.NDArray[Any]]:
        """Returns the arrays for `restore`."""
        arrays = {} if self._idle_reward is None else self._loops.state()
        return arrays if self._outcomes is None else arrays | self._outcomes.state()

    def restore(self, arrays: dict[str, npt.NDArray[Any]]) -> None:
        """Restores the result of `state`."""
        self._loops.restore(arrays)
        if self._outcomes is not None:
            self._outcomes.restore(arrays)
