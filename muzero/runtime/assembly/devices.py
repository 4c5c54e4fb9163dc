"""Device selection and process-wide torch settings."""

import torch


def configure_torch(num_threads: int) -> None:
    """Sets torch's CPU threads and flushes denormals to zero. Call it before any computation.

    Weight decay and Adam's moving averages drive the weights of dead units into the denormal range,
    where an x86 core needs about a hundred cycles per operation and a learner step takes ten times
    as long. Threads started later inherit the mode.

    Raises:
        ValueError: `num_threads` is below 1.
    """
    if num_threads < 1:
        raise ValueError(f"threads={num_threads} must be at least 1")
    torch.set_num_threads(num_threads)
    torch.set_flush_denormal(True)


def has_gpu(name: str) -> bool:
    """Returns whether `runtime.device` selects a GPU. A named one may be on another machine."""
    return torch.cuda.is_available() if name == "auto" else name.startswith("cuda")


def free_gpu_memory(name: str, count: int) -> int | None:
    """Returns the least free bytes of `count` GPUs, from the one that `runtime.device` selects on.

    GPUs that this machine lacks are left out. None if it has none.
    """
    if not torch.cuda.is_available() or name == "cpu":
        return None
    first = choose_device(name).index or 0
    indices = [first, *range(first + 1, torch.cuda.device_count())][:count]
    return min(int(torch.cuda.mem_get_info(index)[0]) for index in indices)


def choose_device(name: str) -> torch.device:
    """Returns the device that `runtime.device` selects.

    Raises:
        ValueError: The device is not supported, or does not exist on this machine.
    """
    if name == "auto":
        return torch.device("cuda" if has_gpu(name) else "cpu")
    try:
        device = torch.device(name)
    except RuntimeError as error:
        raise ValueError(f"device {name!r} must be auto, cpu, cuda or cuda:<number>") from error
    if device.type not in ("cpu", "cuda"):
        raise ValueError(f"device {name!r} is not supported; use auto, cpu, cuda or cuda:<number>")
    if device.type == "cuda" and not torch.cuda.is_available():
        raise ValueError(
            f"runtime.device={name} needs CUDA, which torch {torch.__version__} does not find on "
            "this machine; use runtime.device=cpu, or auto to use what is available"
        )
    if device.type == "cuda" and (device.index or 0) >= (count := torch.cuda.device_count()):
        raise ValueError(
            f"runtime.device={name}: this machine shows {count} GPU(s), counted from 0; use "
            f"cuda:{count - 1}, or a lower number"
        )
    return device
