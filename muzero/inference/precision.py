"""Chooses the numeric precision of searches and of the learner."""

import torch

from muzero.accel.inference.panels import has_avx512_bf16


def bfloat16_unit() -> str | None:
    """Return the bfloat16 instruction set available to compiled networks, or None."""
    return "avx512_bf16" if has_avx512_bf16() else None


def choose_bfloat16(setting: bool | None, device: torch.device, *, learns: bool = False) -> bool:
    """Resolve `search.bfloat16` for a device, or `learner.bfloat16` if it `learns`.

    None is resolved from the hardware's capabilities rather than a benchmark, so every run on the
    same machine computes the same numbers.
    """
    if setting is not None:
        return setting
    if device.type == "cpu":
        features = torch.cpu.get_capabilities()
        # Intel's AVX512_BF16 does half as many multiplications per second as its float32, and AMD's
        # twice as many. Only AMD has SSE4a. PyTorch uses Intel's AMX, which our kernels do not.
        is_faster = features.get("sse4a") or (learns and features.get("amx_bf16"))
        return bfloat16_unit() is not None and bool(is_faster)
    return device.type == "cuda" and torch.cuda.get_device_capability(device) >= (8, 0)
