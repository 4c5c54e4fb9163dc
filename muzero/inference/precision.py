"""Which numbers the networks of searches multiply, and by what."""

import torch

from muzero.inference.compiled.panels import has_avx512_bf16


def bfloat16_unit() -> str | None:
    """The unit for bfloat16 that compiled networks may use on this processor; None if it has none."""
    return "avx512_bf16" if has_avx512_bf16() else None


def choose_bfloat16(setting: bool | None, device: torch.device) -> bool:
    """What `search.bfloat16` comes to on a device; null asks what the processor is, and measures nothing.

    So a run computes the same numbers whenever it is started on a machine.
    """
    if setting is not None:
        return setting
    if device.type == "cpu":
        return bfloat16_unit() is not None
    return device.type == "cuda" and torch.cuda.get_device_capability(device) >= (8, 0)
