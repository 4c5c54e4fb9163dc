"""Chooses the numeric precision of search inference."""

import torch

from muzero.accel.inference.panels import has_avx512_bf16


def bfloat16_unit() -> str | None:
    """Return the bfloat16 instruction set available to compiled networks, or None."""
    return "avx512_bf16" if has_avx512_bf16() else None


def choose_bfloat16(setting: bool | None, device: torch.device) -> bool:
    """Resolve `search.bfloat16` for a device.

    None is resolved from the hardware's capabilities rather than a benchmark, so every run on the
    same machine computes the same numbers.
    """
    if setting is not None:
        return setting
    if device.type == "cpu":
        return bfloat16_unit() is not None
    return device.type == "cuda" and torch.cuda.get_device_capability(device) >= (8, 0)
