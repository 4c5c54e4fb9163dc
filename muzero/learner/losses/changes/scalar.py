"""The prediction terms of a `ScalarNetwork`.

Real steps train the transition, the legal actions and the advantages. The policy and the value
learn from the search: from imagined episodes if reanalyze plays any, and otherwise from the targets
of the real positions.

Shapes: `B` real samples, `M` positions with search targets, `A` actions, `S` size of a state.
"""

import logging
from collections.abc import Mapping
from typing import Any, NamedTuple

import torch
from torch import Tensor, nn
from torch.nn import functional as F

from muzero.learner.auxiliary import AuxiliaryLoss
from muzero.learner.context import (
    AVERAGED_TARGET,
    NEXT_OBSERVATION,
    ORIGINAL_IMAGES,
    TARGET_NETWORK,
    Context,
)
from muzero.learner.inputs import Inputs
from muzero.learner.losses.cross_entropy import Part, masked_mean
from muzero.learner.objective import Loss, Objective
from muzero.network.base import ILLEGAL_PENALTY
from muzero.network.changes.scalar import Reading, ScalarNetwork
from muzero.network.transition import Outcome

logger = logging.getLogger(__name__)

EVIDENCE_RATE, UNIT_RATE = 0.01, 0.005
"""Rates of the running statistics, per batch."""
UNITS_PER_VALUE, SMALLEST_UNIT = 4.0, 0.02
"""A typical value is this many of the network's units, unless those would be too small."""
LEAST_REAL_WEIGHT = 0.1
"""Weight of the advantage loss with a fully trusted model, which keeps the comparison fair."""
MODEL_WEIGHT = 0.5
HIGHEST_PRIORITY = 4.0
VERDICTS = {
    0.25: "it hardly improves the predictions of real returns, so those carry the learning",
    0.85: "it misses part of the rules, so targets mix its predictions with real returns",
    1.0: "it predicts real returns, so imagined episodes and the search carry the learning",
}
"""By the highest trust that each applies to."""
REPORTS_PER_VERDICT = 50
"""Computations of the metrics between two verdicts, in which the trust can settle."""


class Searched(NamedTuple):
    """Positions with search targets. The real ones come first."""

    state: Tensor
    """`[B + M, S]`, or `[B, S]` if the real positions are the ones with targets."""
    legal: Tensor
    """`[M, A]`."""
    policy: Tensor
    """`[M, A]`."""
    value: Tensor
    """`[M]`."""
    weight: Tensor
    """`[M]`."""


class Predictions(NamedTuple):
    """The outputs of the network."""

    latents: Tensor
    """`[1, B, S]` the real states."""
    reading: Reading
    change: Any


class ScalarTerms(Objective[Predictions]):
    """Trains all parts of the network, and measures how far the model can be trusted."""

    requires = frozenset({NEXT_OBSERVATION, ORIGINAL_IMAGES, TARGET_NETWORK, AVERAGED_TARGET})
    network: ScalarNetwork

    def __init__(self, context: Context, auxiliary: Mapping[str, AuxiliaryLoss]) -> None:
        super().__init__(context, auxiliary)
        if auxiliary:
            raise ValueError(
                f"the network of a grid or table cannot train the losses {', '.join(auxiliary)}, "
                "which need unrolled latent states; remove them, or set algorithm=latent"
            )
        assert isinstance(context.target, ScalarNetwork)
        self._target = context.target
        self._searched: Searched
        self._real: Outcome
        self._verdict, self._num_reports = "", 0
        # The mean square of the last batch's value targets. Its first value keeps the unit.
        self._mean_square = (UNITS_PER_VALUE * self.network.unit).square()
        self.batch_statistics.append(self._mean_square)

    def weights(self) -> dict[str, float]:
        """Returns the weight of each term."""
        config = self.config
        return {
            "policy": config.policy_loss_weight,
            "value": config.value_loss_weight,
            "advantage": config.value_loss_weight,
            "frame_legal": 1.0,
            "next_frame": MODEL_WEIGHT,
            "frame_end": MODEL_WEIGHT,
            "reward": MODEL_WEIGHT * config.reward_loss_weight,
        }

    def targets(self, inputs: Inputs, real: Outcome) -> Inputs:
        """Converts the observations to states, and collects the targets."""
        assert inputs.legal is not None
        state = self.network.to_state(inputs.observation)
        self._real = real
        if imagined := inputs.imagined:
            names = "state", "legal", "policy", "value", "weight"
            more, *targets = (imagined[name].flatten(0, 1).float() for name in names)
            self._searched = Searched(torch.cat([state, more]), *targets)
        else:
            weight = inputs.weight * inputs.value_mask[0]
            self._searched = Searched(
                state, inputs.legal, inputs.policy[0], inputs.value[0], weight
            )
        searched = self._searched
        self._mean_square.copy_(searched.value.square() @ _normalized(searched.weight))
        return inputs

    def unroll(self, inputs: Inputs) -> Predictions:
        """Evaluates all positions, and predicts the results of the real actions."""
        network, state = self.network, self._searched.state
        real = state[: len(inputs.weight)]
        changes = network.transition(real, None, inputs.action[0])
        return Predictions(real[None], network.read(state), changes)

    def terms(self, unrolled: Predictions, inputs: Inputs, scale: Tensor) -> dict[str, Part]:
        """Returns the losses of the policy, the value, the advantages and the legal actions."""
        assert inputs.legal is not None
        searched, unit = self._searched, self.network.unit
        real = Reading(*(each[: len(inputs.weight)] for each in unrolled.reading))
        reading = Reading(*(each[-len(searched.value) :] for each in unrolled.reading))
        logits = reading.policy - ILLEGAL_PENALTY * (1.0 - searched.legal)
        policy = -(searched.policy * logits.log_softmax(1)).sum(1)
        value = F.smooth_l1_loss(
            reading.value[:, 0] / unit, searched.value / unit, reduction="none"
        )
        earned = real.value.detach() + real.advantage.gather(1, inputs.action[0, :, None])
        returns = self._measure_model(unrolled.change, earned[:, 0].detach(), inputs)
        advantage = F.smooth_l1_loss(
            earned[:, 0] / unit, returns / unit, reduction="none", beta=UNITS_PER_VALUE
        )
        distrust = (1.0 - self.network.model_weight()).clamp(min=LEAST_REAL_WEIGHT)
        legal = F.binary_cross_entropy_with_logits(real.legal, inputs.legal, reduction="none")
        return {
            "policy": _part(policy, searched.weight),
            "value": _part(value, searched.weight),
            "advantage": _part(UNITS_PER_VALUE * advantage, inputs.weight, distrust),
            "frame_legal": _part(legal.mean(1), inputs.weight),
        }

    @torch.no_grad()
    def _measure_model(self, changes: Any, earned: Tensor, inputs: Inputs) -> Tensor:
        """Measures how far the model corrects the errors of the action values `earned` `[B]`.

        Returns:
            The real one-step returns `[B]`, with the values of the target network.
        """
        network, real, predicted = (
            self.network,
            self._real,
            self.network.transition.outcome(changes),
        )
        assert predicted.reward is not None and predicted.continues is not None
        reward = torch.cat([inputs.reward[0], predicted.reward])
        continues = torch.cat([inputs.observation_mask[0], predicted.continues])
        value = self._target.read(torch.cat([real.state, predicted.state])).value[:, 0]
        returns = (reward + self.context.discount * continues * value).view(2, -1)
        error, correction = returns - earned
        # The weight that would have been exact. Limited, so that no surprising reward decides it.
        weight = (error / correction).nan_to_num(0.0).clamp(-1.0, 2.0)
        mean = weight @ _normalized(inputs.weight * correction.abs())
        network.evidence.lerp_(self.config.imagination_weight * mean, EVIDENCE_RATE)
        return returns[0]

    def step_weights(self, inputs: Inputs, scale: Tensor) -> tuple[Tensor, Tensor]:
        """Returns the weights `[1, B]` of the transition's losses, and those in its metrics."""
        weight = inputs.weight.sqrt()[None]  # half of the sampling bias stays, for rare rules
        return _normalized(weight), weight

    def finish_step(self) -> None:
        """Moves the network's unit toward the size of the value targets."""
        unit = self.network.unit
        size = self._mean_square.sqrt().nan_to_num(0.0)
        self.network.set_unit(
            unit.lerp((size / UNITS_PER_VALUE).clamp(min=SMALLEST_UNIT), UNIT_RATE)
        )

    def priorities(self, loss: Loss, inputs: Inputs) -> Tensor:
        """Returns the transition's losses, since rare rules are the ones left to learn."""
        each = sum(loss.parts[name].each[0] for name in ("next_frame", "reward", "frame_end"))
        assert isinstance(each, Tensor)
        each = each.clamp(0.0, HIGHEST_PRIORITY)
        return each + 0.5 * each @ _normalized(inputs.weight)

    def metrics(self, loss: Loss, inputs: Inputs) -> dict[str, Tensor]:
        """Adds the accuracy of the values and of the model, and the entropy of the policy."""
        searched = self._searched
        reading = loss.unrolled.reading
        value = reading.value[-len(searched.value) :, 0]
        policy = reading.policy[-len(value) :] - ILLEGAL_PENALTY * (1.0 - searched.legal)
        outcome = self.network.transition.outcome(loss.unrolled.change)
        assert outcome.reward is not None
        searched_means = {
            "value_error": (value - searched.value).abs(),
            "value_mean": value,
            "value_target_mean": searched.value,
            "policy_entropy": -(policy.softmax(1) * policy.log_softmax(1)).sum(1),
        }
        return {
            **super().metrics(loss, inputs),
            **{name: masked_mean(x, searched.weight) for name, x in searched_means.items()},
            "reward_error": masked_mean((outcome.reward - inputs.reward[0]).abs(), inputs.weight),
            "model_trust": self.network.model_weight(),
        }

    def warn(self, metrics: Mapping[str, float]) -> None:
        """Logs what the learning rests on, whenever that has changed."""
        self._num_reports += 1
        if self._num_reports % REPORTS_PER_VERDICT == 0:
            trust = metrics["model_trust"]
            verdict = next(text for most, text in VERDICTS.items() if not trust > most)
            if verdict != self._verdict:
                logger.info("the model has a trust of %.2f: %s", trust, verdict)
            self._verdict = verdict

    def weight_buffers(self) -> list[Tensor]:
        """Returns the unit, which the output layers are rescaled with."""
        return [self.network.unit]

    def undecayed_parameters(self) -> list[nn.Parameter]:
        """Returns the output layers and embeddings, which Muon leaves to Adam."""
        return self.network.adam_parameters()


def _normalized(weight: Tensor) -> Tensor:
    return weight / weight.sum().clamp(min=1e-12)


def _part(losses: Tensor, weight: Tensor, factor: Tensor | float = 1.0) -> Part:
    """Returns the weighted mean of `losses` as a term."""
    return Part(factor * (losses @ _normalized(weight)), losses.detach(), weight)
