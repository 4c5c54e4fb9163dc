"""Checks the device before a run starts, and logs what the run will use."""

import logging
import math

import torch
from torch.utils.flop_counter import FlopCounterMode

from muzero.config.schema import Config
from muzero.inference.precision import choose_bfloat16
from muzero.network.base import MuZeroNetwork
from muzero.runtime.assembly.components import Builder

logger = logging.getLogger(__name__)

MAX_CPU_FLOP = 100e9
"""Arithmetic per learner step above which a recipe is meant for a GPU."""


def check_device(builder: Builder) -> None:
    """Runs a kernel on the GPU and logs the device, or warns if a large network has no GPU.

    Raises:
        ValueError: PyTorch finds the GPU but cannot compute on it.
    """
    if builder.device.type == "cuda":
        _check_gpu(builder)
    elif _fell_back_to_cpu(builder.config) and builder.config.network.kind == "resnet":
        network = builder.network()
        # Counting imports TorchDynamo, which takes seconds. No weight is used twice for one pixel.
        most = 2 * network.num_parameters() * math.prod(network.spec.observation_shape[1:])
        if most * _num_passes(builder.config) <= MAX_CPU_FLOP:
            return
        if (flop := step_flop(network, builder.config)) > MAX_CPU_FLOP:
            logger.warning(
                "this run needs a GPU, but trains on the CPU because %s. A learner step takes at "
                "least %.0f GFLOP, which is seconds on a CPU core. See docs/scaling.md, or set "
                "runtime.device=cpu to silence this warning",
                _why_no_gpu(),
                flop / 1e9,
            )


def step_flop(network: MuZeroNetwork, config: Config) -> float:
    """Returns a lower bound of a learner step's arithmetic: that of the representation."""
    with torch.no_grad(), FlopCounterMode(display=False) as counter:
        network.eval().represent(torch.zeros(1, *network.spec.observation_shape))
    return float(counter.get_total_flops() * _num_passes(config))


def _num_passes(config: Config) -> int:
    """Returns the cost of a learner step, in forward passes of one observation."""
    learner = config.learner
    # A backward pass costs two forward passes, and next observations need none.
    passes = 3 + learner.num_unroll_steps * learner.uses_next_observation
    return passes * learner.batch_size


def _fell_back_to_cpu(config: Config) -> bool:
    """On a cluster, the learner may run on another machine than this one."""
    return config.runtime.device == "auto" and not getattr(config.runtime, "address", None)


def _why_no_gpu() -> str:
    if torch.version.cuda is None:
        return f"torch {torch.__version__} was built without CUDA"
    return f"torch finds no NVIDIA GPU with a driver for CUDA {torch.version.cuda}"


def _check_gpu(builder: Builder) -> None:
    device, config = builder.device, builder.config
    try:
        # `is_available` is also true for a GPU that this build of PyTorch has no kernels for.
        ones = torch.ones(8, 8, device=device)
        (ones @ ones).sum().item()
    except RuntimeError as error:
        reason = str(error).partition("\n")[0]
        raise ValueError(
            f"torch {torch.__version__} finds {device} but cannot compute on it ({reason}); free "
            "the GPU, install a build of PyTorch that supports it, or set runtime.device=cpu"
        ) from error
    free, total = torch.cuda.mem_get_info(device)
    network = builder.network()
    search_device = builder.search_device(network)
    logger.info(
        "%s: %s, %.1f of %.1f GB free; the learner uses %s, searches use %s on %s",
        device,
        torch.cuda.get_device_name(device),
        free / 1e9,
        total / 1e9,
        _precision(config.learner.bfloat16, device, network),
        _precision(config.search.bfloat16, search_device, network),
        search_device,
    )
    if config.learner.bfloat16 and network.allows_bfloat16 and not choose_bfloat16(None, device):
        logger.warning(
            "learner.bfloat16=true, but this GPU only emulates bfloat16, which is slower than "
            "float32; set learner.bfloat16=null"
        )


def _precision(setting: bool | None, device: torch.device, network: MuZeroNetwork) -> str:
    return "bfloat16" if network.allows_bfloat16 and choose_bfloat16(setting, device) else "float32"
