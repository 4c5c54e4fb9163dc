"""The agent of a game with seats, which samples its moves.

Shapes: `B` positions, `A` actions.
"""

from typing import Any

import numpy as np
import numpy.typing as npt

from mcts.base import BoolArray, FloatArray
from muzero.algorithms.seats.translator import SeatTranslator
from muzero.envs.actions import ActionArray
from muzero.envs.seats import masked_softmax, sample_actions
from muzero.evaluation.agent import Agent
from muzero.inference.local import LocalModel


class SeatAgent(Agent):
    """Samples the network's policy, because an opponent could exploit its most likely action.

    The samples are unpredictable until `reseed` is called. One agent can play any number of seats.
    """

    def __init__(self, model: LocalModel, batch_size: int) -> None:
        super().__init__(model, None, num_actions=model.spec.num_actions, batch_size=batch_size)
        self._network, self._rng = model, np.random.default_rng()
        self.actor.choose_directly = self._sample

    def reseed(self, seed: int) -> None:
        """Reseeds the sampling, so that games can be reproduced."""
        self._rng = np.random.default_rng(seed)

    def reset(self) -> None:
        """Clears the observations that each seat has seen. Call it at the start of a game."""
        super().reset()
        if isinstance(self.translator, SeatTranslator):
            self.translator.frames.forget()

    def distribution(self, frame: npt.NDArray[Any], legal: BoolArray) -> FloatArray:
        """Returns the probabilities `[B, A]` with which it plays, for any number of frames."""
        return masked_softmax(self._network.predict(frame).prior_logits, legal)

    def _sample(self, logits: FloatArray, legal: BoolArray) -> ActionArray:
        return sample_actions(masked_softmax(logits, legal), self._rng)
