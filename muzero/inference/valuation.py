"""Leaf evaluation for searches that use the game rules: a network or random rollouts.

Shapes: `n` positions, `A` actions, `*O` observation shape.
"""

from collections.abc import Sequence
from typing import Any, Protocol

import numpy as np
import numpy.typing as npt

from mcts.base import RootOutput
from muzero.envs.states import RolloutRules, State
from muzero.inference.local import LocalModel


class Valuation(Protocol):
    """Computes policy logits and values for non-terminal positions."""

    needs_observations: bool
    """Whether `evaluate` needs the `observation` argument."""

    def evaluate(
        self, states: Sequence[State | None], observation: npt.NDArray[Any] | None
    ) -> RootOutput:
        """Return unmasked logits `[n, A]` and values `[n]` for the player to move.

        A state of None marks a finished game. Its entry in `observation` `[n, *O]` is all zeros and
        its output is ignored, which keeps the batch size constant across simulations. Each output
        must be independent of the rest of the batch.
        """


class NetworkValuation:
    """Evaluates all positions with one call of a network's prediction, as in AlphaZero.

    Args:
        network: Its dynamics and trees are unused, so `num_nodes=1` is enough.
    """

    needs_observations = True

    def __init__(self, network: LocalModel) -> None:
        self.network = network

    def evaluate(
        self, states: Sequence[State | None], observation: npt.NDArray[Any] | None
    ) -> RootOutput:
        """Return the network's logits and values for the observations."""
        assert observation is not None
        return self.network.predict(observation)


class RolloutValuation:
    """Evaluates a position by the mean return of uniformly random rollouts, with a uniform prior.

    The random numbers depend only on `seed` and the position's move history, so its value is
    independent of the rest of the batch and of earlier calls.
    """

    needs_observations = False

    def __init__(
        self, rules: RolloutRules, *, num_rollouts: int, seed: int, discount: float = 1.0
    ) -> None:
        if num_rollouts < 1:
            raise ValueError(f"num_rollouts={num_rollouts}: must be at least 1")
        if not 0.0 < discount <= 1.0:
            raise ValueError(f"discount={discount}: must be above 0 and at most 1")
        self._rules, self._discount = rules, discount
        self._num_rollouts, self._seed = num_rollouts, seed

    def evaluate(
        self, states: Sequence[State | None], observation: npt.NDArray[Any] | None
    ) -> RootOutput:
        """Return uniform logits and the mean rollout return of each state."""
        value = [0.0 if state is None else self._value(state) for state in states]
        logits = np.zeros((len(states), self._rules.spec.num_actions), np.float32)
        return RootOutput(logits, np.array(value, np.float32))

    def _value(self, state: State) -> float:
        history = self._rules.history(state)
        # Include the length, because a seed sequence ignores trailing zeros.
        rng = np.random.default_rng([self._seed, len(history), *history])
        returns = [
            self._rules.playout(state, rng, self._discount) for _ in range(self._num_rollouts)
        ]
        return float(np.mean(returns))
