"""Exempts computations from mixed precision."""

from contextlib import AbstractContextManager, nullcontext

import torch


def without_autocast(device: torch.device) -> AbstractContextManager[object]:
    """Returns a context in which operations on `device` keep the dtype of their inputs."""
    # Exports should not record a context that changes nothing.
    if not torch.is_autocast_enabled(device.type):
        return nullcontext()
    return torch.autocast(device.type, enabled=False)
