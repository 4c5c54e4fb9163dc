"""The objective of `algorithm=muzero`, for every layout and for one or two players.

    loss = prediction terms (targets from searches and returns) + transition.losses(real steps)

The network's value head decides the form of the prediction terms.

Shapes: `B` batch size, `K` unroll steps.
"""

from collections.abc import Collection, Mapping
from typing import Any

import torch
from torch import Tensor, nn

from muzero.learner.auxiliary import AuxiliaryLoss
from muzero.learner.context import Context
from muzero.learner.inputs import Inputs
from muzero.learner.losses.changes.categorical import CategoricalTerms
from muzero.learner.losses.changes.scalar import ScalarTerms
from muzero.learner.losses.cross_entropy import Part, masked_mean, scaled_sum
from muzero.learner.objective import Loss, Objective
from muzero.network.base import MuZeroNetwork
from muzero.network.changes.base import ChangesNetwork
from muzero.network.changes.scalar import ScalarNetwork
from muzero.network.transition import TRANSITION_LOSSES, Outcome, is_exact


class ChangesObjective(Objective[Any]):
    """Trains the transition on real steps, and the prediction on the targets of its value head."""

    network: ChangesNetwork[Any, Any]

    def __init__(self, context: Context, auxiliary: Mapping[str, AuxiliaryLoss]) -> None:
        self._head = _terms_type(context.network)(context, auxiliary)
        self._real: Outcome
        super().__init__(context, auxiliary)
        self.batch_statistics = self._head.batch_statistics

    @classmethod
    def requirements(cls, network: MuZeroNetwork) -> frozenset[str]:
        """Returns those of the network's value head."""
        return _terms_type(network).requires

    def weights(self) -> dict[str, float]:
        """Returns the weight of each term."""
        return self._head.weights()

    @torch.no_grad()
    def prepare(self, inputs: Inputs) -> Inputs:
        """Collects the real results of the first actions, and the targets of the prediction."""
        assert inputs.next_observation is not None
        following, _ = self.network.observe(inputs.next_observation[: len(inputs.weight)])
        passes = (inputs.turn[0] == 0.0).long()
        self._real = Outcome(
            state=self.network.hand_over(following, passes),
            reward=inputs.reward[0],
            continues=inputs.observation_mask[0],
        )
        return self._head.targets(inputs, self._real)

    def unroll(self, inputs: Inputs) -> Any:
        """Evaluates the positions that have targets, and predicts the `change` of each action."""
        return self._head.unroll(inputs)

    def terms(self, unrolled: Any, inputs: Inputs, scale: Tensor) -> dict[str, Part]:
        """Returns the losses of the prediction."""
        return self._head.terms(unrolled, inputs, scale)

    def model_terms(self, unrolled: Any, inputs: Inputs, scale: Tensor) -> dict[str, Part]:
        """Returns the losses of the transition."""
        losses = self.network.transition.losses(unrolled.change, self._real)
        if not losses or any(name not in TRANSITION_LOSSES for name in losses):
            raise ValueError(
                f"the transition returns the losses {list(losses)}; return at least one, and only "
                f"{', '.join(TRANSITION_LOSSES)}"
            )
        weight, mask = self._head.step_weights(inputs, scale)
        return {name: Part(*scaled_sum(each[None], weight), mask) for name, each in losses.items()}

    def priorities(self, loss: Loss, inputs: Inputs) -> Tensor:
        """Returns the new replay priorities `[B]`."""
        return self._head.priorities(loss, inputs)

    def metrics(self, loss: Loss, inputs: Inputs) -> dict[str, Tensor]:
        """Adds the fraction of next states that the transition predicts exactly."""
        predicted = self.network.transition.outcome(loss.unrolled.change).state
        weight = inputs.weight * inputs.observation_mask[0]
        exact = masked_mean(is_exact(predicted, self._real.state).float(), weight)
        return self._head.metrics(loss, inputs) | {"exact_frames": exact}

    def finish_step(self) -> None:
        """Lets the value head adapt its scale."""
        self._head.finish_step()

    def warn(self, metrics: Mapping[str, float]) -> None:
        """Logs what the value head finds in the metrics."""
        self._head.warn(metrics)

    def weight_buffers(self) -> list[Tensor]:
        """Returns the scale of the value head, if it has one."""
        return self._head.weight_buffers()

    def undecayed_parameters(self) -> Collection[nn.Parameter]:
        """Returns the parameters that are exempt from weight decay and from Muon."""
        return self._head.undecayed_parameters()


def _terms_type(network: MuZeroNetwork) -> type[CategoricalTerms] | type[ScalarTerms]:
    return ScalarTerms if isinstance(network, ScalarNetwork) else CategoricalTerms
