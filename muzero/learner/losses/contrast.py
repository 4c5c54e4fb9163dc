"""CURL (Laskin et al., 2020): a contrastive loss between two augmented views of each image.

Shapes: `B` batch size, `K` unroll steps, `P` projection size.
"""

from copy import deepcopy

import torch
from torch import Tensor
from torch.nn import functional as F

from muzero.learner.auxiliary import AuxiliaryOutput
from muzero.learner.context import Context
from muzero.learner.inputs import Inputs
from muzero.learner.losses.cross_entropy import step_weights
from muzero.learner.losses.optional import OptionalLoss
from muzero.network.base import MuZeroNetwork, Unrolled
from muzero.replay.batch import Batch

TEMPERATURE = 0.1
"""Softmax temperature of the cosine similarities between queries and keys."""


class Contrast(OptionalLoss):
    """InfoNCE loss: each root's latent state must identify its second view within the batch.

    The loss has no trained parameters. `network.simsiam` projects both views, and its predictor,
    which only the query passes through, takes the place of CURL's bilinear product. The weight
    average serves as the momentum encoder.

    Raises:
        ValueError: If random shifts, the projection or the weight average are turned off.
    """

    trains_projection = True
    reads_batches = True
    _keys: Tensor
    """`[B, P]` normalized projections of the second views."""
    _is_duplicate: Tensor
    """`[B, B]` pairs of different samples of one position, which are not valid negatives."""

    def __init__(self, weight: float, context: Context) -> None:
        super().__init__(weight, context)
        network, average, augmentation = context.network, context.average, context.augmentation
        has_shifts = context.config.max_shift > 0
        if average is None or augmentation is None or not has_shifts or network.simsiam is None:
            raise ValueError(
                f"learner.contrastive_loss_weight is {weight:g}: the contrastive loss needs "
                "learner.max_shift, network.projection_size and learner.average_decay above 0; "
                "set these, or set the weight to 0"
            )
        self._average, self._augmentation = average, augmentation
        self._encoder = deepcopy(network).eval().requires_grad_(False)

    def read_batch(self, batch: Batch, inputs: Inputs, step: int) -> None:
        """Encodes the second views with the momentum encoder."""
        self._encoder.load_state_dict(self._average.state)
        latent = self._encoder.represent(self._augmentation.second_view(inputs.observation, step))
        self._keys = F.normalize(self._encoder.project(latent, with_predictor=False).float(), dim=1)
        # Prioritized replay often samples a position more than once.
        is_same = torch.from_numpy(batch.slot[:, None] == batch.slot)
        self._is_duplicate = is_same.fill_diagonal_(False).to(latent.device)

    def forward(
        self, network: MuZeroNetwork, unrolled: Unrolled, inputs: Inputs
    ) -> AuxiliaryOutput:
        """Returns `[K+1, B]` cross-entropies, masked to the roots, and the matching `accuracy`."""
        projection = network.project(unrolled.latents[0], with_predictor=True)
        logits = F.normalize(projection.float(), dim=1) @ self._keys.T / TEMPERATURE
        logits = logits.masked_fill(self._is_duplicate, -torch.inf)
        positive = torch.arange(len(logits), device=logits.device)
        losses = F.cross_entropy(logits, positive, reduction="none")
        accuracy = (logits.argmax(1) == positive).float().mean()
        mask = torch.zeros_like(inputs.value_mask)
        mask[0] = 1.0
        return AuxiliaryOutput(losses.expand_as(mask), mask, {"accuracy": accuracy})

    def weighted_sum(self, loss: Tensor, mask: Tensor, inputs: Inputs, scale: Tensor) -> Tensor:
        """Leaves out the importance weights.

        They correct the probability of one sample. They cannot correct a term that also depends on
        which other samples are in the batch.
        """
        per_step = step_weights(inputs, self.context.config.root_loss_weight)
        unweighted = per_step.expand_as(scale) / len(inputs.weight)
        return super().weighted_sum(loss, mask, inputs, unweighted)
