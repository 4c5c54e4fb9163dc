"""Checks that the loss reaches every parameter that it should train."""

import logging

import torch

from muzero.config.learner import LearnerConfig
from muzero.network.base import MuZeroNetwork
from muzero.network.chance.mlp import StochasticMLP
from muzero.network.chance.resnet import StochasticResNet
from muzero.network.frames.board_model import BoardModel
from muzero.network.frames.frame_model import FrameModel
from muzero.network.mlp import MLPNetwork
from muzero.network.resnet import ResNetNetwork
from muzero.network.value_prefix import ValuePrefixResNet

logger = logging.getLogger(__name__)

BUILTIN_NETWORKS = (
    BoardModel,
    FrameModel,
    MLPNetwork,
    ResNetNetwork,
    StochasticMLP,
    StochasticResNet,
    ValuePrefixResNet,
)
"""Exact types that contain no user code. Subclasses such as `EncoderNetwork` may."""


def check_gradients(network: MuZeroNetwork, config: LearnerConfig) -> None:
    """Looks for trainable parameters without a gradient, after a backward pass.

    Optimizers skip such parameters silently. Custom networks and auxiliary losses only get a
    warning, because they may hold parameters that the loss is not meant to use.

    Raises:
        ValueError: If a parameter of a built-in network has no gradient.
    """
    uses_projection = config.consistency_loss_weight > 0 or config.contrastive_loss_weight > 0
    missing = [
        name
        for name, parameter in network.named_parameters()
        if parameter.requires_grad
        and parameter.grad is None
        and (uses_projection or not name.startswith("simsiam."))
    ]
    if not missing:
        return
    message = f"the loss gives no gradient to {', '.join(missing)}, so they would never be trained"
    is_custom = type(network) not in BUILTIN_NETWORKS
    if is_custom or all(name.startswith("auxiliary_losses.") for name in missing):
        logger.warning("%s; call requires_grad_(False) on them if that is intended", message)
        return
    raise ValueError(
        f"{message} (torch {torch.__version__}). Set learner.bfloat16=false and "
        "learner.compile=false, and please report this as a bug"
    )
