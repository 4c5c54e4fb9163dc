"""The objective of `algorithm=muzero`, for every layout and for one or two players.

    loss = prediction terms (targets from searches and returns) + transition.losses(real steps)

A subclass for each value head adds the prediction terms.

Shapes: `B` batch size, `b` its leading samples that are unrolled, `K` unroll steps.
"""

from abc import abstractmethod
from typing import Any

import torch
from torch import Tensor

from muzero.learner.inputs import Inputs
from muzero.learner.losses.cross_entropy import Part, masked_mean, scaled_sum
from muzero.learner.objective import Loss, Objective
from muzero.network.changes.base import ChangesNetwork
from muzero.network.transition import TRANSITION_LOSSES, Outcome, is_exact


class ChangesObjective(Objective[Any]):
    """Trains the transition on real steps, and the prediction on the targets of its value head."""

    network: ChangesNetwork[Any, Any]
    _real: Outcome

    @abstractmethod
    def targets(self, inputs: Inputs) -> Inputs:
        """Returns the inputs with the targets of the prediction."""

    @abstractmethod
    def step_weights(self, inputs: Inputs, scale: Tensor) -> tuple[Tensor, Tensor]:
        """Returns the weights `[1, b]` of the transition's losses, and those in its metrics."""

    @torch.no_grad()
    def prepare(self, inputs: Inputs) -> Inputs:
        """Collects the real results of the first actions, and the targets of the prediction."""
        assert inputs.next_observation is not None
        count = self.num_unrolled(len(inputs.weight))
        following, _ = self.network.observe(inputs.next_observation[:count])
        passes = (inputs.turn[0, :count] == 0.0).long()
        self._real = Outcome(
            state=self.network.hand_over(following, passes),
            reward=inputs.reward[0, :count],
            continues=inputs.observation_mask[0, :count],
        )
        return self.targets(inputs)

    def model_terms(self, unrolled: Any, inputs: Inputs, scale: Tensor) -> dict[str, Part]:
        """Returns the losses of the transition."""
        losses = self.network.transition.losses(unrolled.change, self._real)
        if not losses or any(name not in TRANSITION_LOSSES for name in losses):
            raise ValueError(
                f"the transition returns the losses {list(losses)}; return at least one, and only "
                f"{', '.join(TRANSITION_LOSSES)}"
            )
        weight, mask = self.step_weights(inputs, scale)
        return {name: Part(*scaled_sum(each[None], weight), mask) for name, each in losses.items()}

    def metrics(self, loss: Loss, inputs: Inputs) -> dict[str, Tensor]:
        """Adds the fraction of next states that the transition predicts exactly."""
        predicted = self.network.transition.outcome(loss.unrolled.change).state
        weight = (inputs.weight * inputs.observation_mask[0])[: len(predicted)]
        exact = masked_mean(is_exact(predicted, self._real.state).float(), weight)
        return super().metrics(loss, inputs) | {"exact_frames": exact}
