"""KataGo's auxiliary ownership and score losses (`env.ownership`).

Shapes: `B` batch size, `K` unroll steps, `C` channels, `H, W` board size, `N = H W` points.
"""

import torch
from torch import Tensor, nn
from torch.nn import functional as F

from muzero.envs.base import OWNERSHIP
from muzero.learner.auxiliary import AuxiliaryLoss, AuxiliaryOutput
from muzero.learner.inputs import Inputs
from muzero.learner.losses.changes.categorical import BoardUnrolled
from muzero.network.base import MuZeroNetwork, Unrolled
from muzero.network.layers import zero_init

GAIN = 4.0
"""Factor of the head's outputs. Latents are scaled to [0, 1], so most entries are small."""
BOARD_GAIN = 2.0
"""The features of the board network are sparse, and so even smaller."""
SCORE_SCALE = 3.0
"""Factor of the score per point. The Huber loss turns linear at an error of a third of a board."""
SCORE_WEIGHT = 0.25
"""Weight of the score term relative to the ownership term."""


class OwnershipLoss(AuxiliaryLoss):
    """Predicts, from each latent state, who will own each point and the final score.

    A game's outcome is one noisy number, whereas its final position shows where it was won. The
    head is a 1x1 convolution with two outputs: a logit of ownership, and the point's contribution
    to the score. Both are from the perspective of the player to move.

    Args:
        latent_shape: `(C, H, W)`.
        board_shape: `(H, W)`.

    Raises:
        ValueError: The latent state does not have the size of the board.
    """

    info_keys = (OWNERSHIP,)

    def __init__(
        self, latent_shape: tuple[int, ...], board_shape: tuple[int, ...], weight: float
    ) -> None:
        super().__init__(weight)
        if latent_shape[1:] != board_shape:
            raise ValueError(
                f"env.ownership=true needs a latent state with the board's size "
                f"{list(board_shape)}, but this network's has the shape {list(latent_shape)}; use "
                "network=resnet_small with network.downsample=1, or set env.ownership=false"
            )
        with torch.random.fork_rng(devices=[]):  # the random weights are discarded
            self.head = zero_init(nn.Linear(latent_shape[0], 2))

    def forward(
        self, network: MuZeroNetwork, unrolled: Unrolled, inputs: Inputs
    ) -> AuxiliaryOutput:
        """Returns the `[K+1, B]` losses of all states."""
        target, mask = ownership_targets(inputs)
        logits, scores = (GAIN * self.head(_points(unrolled)).float()).unbind(-1)
        ownership = F.binary_cross_entropy_with_logits(logits, (target + 1) / 2, reduction="none")
        score = F.smooth_l1_loss(scores.mean(-1), SCORE_SCALE * target.mean(-1), reduction="none")
        return AuxiliaryOutput(ownership.mean(-1) + SCORE_WEIGHT * score, mask)


def _points(unrolled: Unrolled | BoardUnrolled) -> Tensor:
    """Returns features `[K+1, B, N, C]`. The board network's latents hold only the position."""
    if isinstance(unrolled, BoardUnrolled) and unrolled.features is not None:
        return BOARD_GAIN * unrolled.features
    return unrolled.latents.movedim(2, -1).flatten(2, 3)


def ownership_targets(inputs: Inputs) -> tuple[Tensor, Tensor]:
    """Returns the final ownership `[K+1, B, N]` for the player to move, and its mask `[K+1, B]`.

    The mask is 0 in terminal states and after them, and in all states of a truncated game.
    """
    assert inputs.info_mask is not None
    # The entry of an action is for the player who made it, so the last state has none of its own.
    stored = inputs.info[OWNERSHIP].flatten(2)
    last = stored[-1:] * (2.0 * inputs.turn[-1:, :, None] - 1.0)
    last_mask = inputs.info_mask[-1:] * inputs.turn_mask[-1:]
    return torch.cat((stored, last)), torch.cat((inputs.info_mask, last_mask))
