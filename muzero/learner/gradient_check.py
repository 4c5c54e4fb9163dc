"""Checks that the loss reaches every parameter that it should train."""

import logging
from collections.abc import Collection

import torch

from muzero.network.base import BUILTIN_PACKAGES, MuZeroNetwork
from muzero.network.encoder import EncoderNetwork

logger = logging.getLogger(__name__)


def is_builtin(network: MuZeroNetwork) -> bool:
    """Returns whether a network has no user code, as a subclass or an `EncoderNetwork` may."""
    kind = type(network)
    return kind.__module__.startswith(BUILTIN_PACKAGES) and kind is not EncoderNetwork


def check_gradients(network: MuZeroNetwork, unused: Collection[str]) -> None:
    """Looks for trainable parameters without a gradient, after a backward pass.

    Optimizers skip such parameters silently. Custom networks and auxiliary losses only get a
    warning, because they may hold parameters that the loss is not meant to use.

    Args:
        unused: Names of the parameters that the objective does not train.

    Raises:
        ValueError: If a parameter of a built-in network has no gradient.
    """
    missing = [
        name
        for name, parameter in network.named_parameters()
        if parameter.requires_grad and parameter.grad is None and name not in unused
    ]
    if not missing:
        return
    message = f"the loss gives no gradient to {', '.join(missing)}, so they would never be trained"
    if not is_builtin(network) or all(name.startswith("auxiliary_losses.") for name in missing):
        logger.warning("%s; call requires_grad_(False) on them if that is intended", message)
        return
    raise ValueError(
        f"{message} (torch {torch.__version__}). Set learner.bfloat16=false and "
        "learner.compile=false, and please report this as a bug"
    )
