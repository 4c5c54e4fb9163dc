"""Built-in auxiliary losses that compare unrolled latent states with the next observations.

Shapes: `B` batch size, `K` unroll steps, `P` projection size.
"""

import torch
from torch import Tensor
from torch.nn import functional as F

from muzero.learner.auxiliary import AuxiliaryOutput
from muzero.learner.context import NEXT_OBSERVATION
from muzero.learner.inputs import Inputs
from muzero.learner.losses.optional import OptionalLoss
from muzero.network.auxiliary import negative_cosine
from muzero.network.base import MuZeroNetwork, Unrolled


class Consistency(OptionalLoss):
    """EfficientZero's SimSiam loss. Its parameters are `network.simsiam`, which CURL uses too."""

    requires = frozenset({NEXT_OBSERVATION})
    trains_projection = True

    def forward(
        self, network: MuZeroNetwork, unrolled: Unrolled, inputs: Inputs
    ) -> AuxiliaryOutput:
        """Returns the `[K, B]` negative cosines between the two projections, and their `spread`."""
        assert inputs.next_observation is not None
        mask = inputs.observation_mask
        num_calls = 1 if network.shares_statistics else len(mask)
        with torch.no_grad():
            observed = map(network.represent, inputs.next_observation.chunk(num_calls))
            target = torch.cat([network.project(x, with_predictor=False) for x in observed])
        latents = unrolled.latents[1:].flatten(0, 1).chunk(num_calls)
        prediction = torch.cat([network.project(x, with_predictor=True) for x in latents])
        cosines = negative_cosine(prediction, target).unflatten(0, mask.shape)
        return AuxiliaryOutput(cosines, mask, {"spread": spread(target, mask.flatten())})


class LatentPrediction(OptionalLoss):
    """TD-MPC2's latent prediction loss."""

    requires = frozenset({NEXT_OBSERVATION})

    def forward(
        self, network: MuZeroNetwork, unrolled: Unrolled, inputs: Inputs
    ) -> AuxiliaryOutput:
        """Returns the `[K, B]` squared errors of unrolled latents against the real encodings.

        Errors are divided by the variance of the encodings over the batch, so that 1 is the error
        of predicting their mean, whatever the scale of the latent state.
        """
        assert inputs.next_observation is not None
        with torch.no_grad():
            target = network.represent(inputs.next_observation).float().flatten(1)
            variance = (target - target.mean(0)).square().mean() + 1e-6
        predicted, mask = unrolled.latents[1:].flatten(0, 1).flatten(1), inputs.observation_mask
        errors = (predicted - target).square().mean(1) / variance
        return AuxiliaryOutput(errors.unflatten(0, mask.shape), mask)


def spread(projections: Tensor, mask: Tensor) -> Tensor:
    """Measures representation collapse in projections `[N, P]` (SimSiam, section 4.1).

    The result is about 1 if their directions are uniformly distributed, and 0 if all are equal.

    Args:
        mask: `[N]`, 0 for projections to ignore.
    """
    directions = F.normalize(projections.float(), dim=-1)
    weights = (mask / mask.sum().clamp(min=1.0)).unsqueeze(-1)
    mean = (weights * directions).sum(0)
    std = (weights * (directions - mean).square()).sum(0).sqrt()
    return std.mean() * directions.shape[-1] ** 0.5
