"""CPU and memory available to this process, taking cgroup limits and CPU affinity into account."""

import os
import re
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

import psutil

ROOT = Path("/")
_ESCAPED = re.compile(r"\\([0-7]{3})")
_QUOTAS = (("cpu.cfs_quota_us", "cpu.cfs_period_us"), ("cpu.max",))
_LIMITS = (
    ("memory.limit_in_bytes", "memory.usage_in_bytes", "total_"),
    ("memory.max", "memory.current", ""),
    ("memory.high", "memory.current", ""),
)


class Memory(NamedTuple):
    """A memory limit and how much of it is still available."""

    limit: int
    """Limit in bytes."""
    available: int
    """Bytes that this process can still allocate, including reclaimable page cache."""


def usable_cores(root: Path = ROOT) -> int:
    """Return the number of cores allowed by the CPU affinity and all cgroup quotas (at least 1).

    Args:
        root: Directory that contains `proc` and the cgroup files.
    """
    if hasattr(os, "sched_getaffinity"):
        cores = float(len(os.sched_getaffinity(0)))
    else:
        cores = float(os.cpu_count() or 1)
    for folder in _control_groups(root, "cpu"):
        for names in _QUOTAS:
            numbers = " ".join(_text(folder / name) for name in names).split()
            # "Unlimited" is -1 in cgroup v1 and `max` in cgroup v2.
            if len(numbers) == 2 and all(number.isdigit() for number in numbers):
                cores = min(cores, int(numbers[0]) / int(numbers[1]))
    return max(1, int(cores))


def available_memory(root: Path = ROOT) -> int:
    """Return the bytes that this process can still allocate. `root` is as in `usable_cores`."""
    return min(memory.available for memory in _memories(root))


def used_memory_fraction(root: Path = ROOT) -> float:
    """Return the used fraction (0 to 1) of the tightest limit. `root` is as in `usable_cores`."""
    return max(1.0 - memory.available / memory.limit for memory in _memories(root))


def _memories(root: Path) -> Iterator[Memory]:
    """Yield the machine's memory, then each cgroup limit that applies to this process."""
    machine = psutil.virtual_memory()
    yield Memory(machine.total, machine.available)
    for folder in _control_groups(root, "memory"):
        for limit_name, usage_name, prefix in _LIMITS:
            limit, usage = _text(folder / limit_name), _text(folder / usage_name)
            # "Unlimited" is a huge number in cgroup v1 and `max` in cgroup v2.
            if not (limit.isdigit() and usage.isdigit()) or int(limit) > machine.total:
                continue
            pairs = (line.split() for line in _text(folder / "memory.stat").splitlines())
            stats = {name: int(number) for name, number in pairs}
            cache = sum(stats.get(f"{prefix}{kind}_file", 0) for kind in ("inactive", "active"))
            available = int(limit) - max(0, int(usage) - cache)
            yield Memory(max(1, int(limit)), max(0, available))


def _control_groups(root: Path, controller: str) -> Iterator[Path]:
    """Yield the directories of this process's cgroups (v1 and v2), each followed by its parents."""
    groups = {}
    for line in _text(root / "proc/self/cgroup").splitlines():
        _, controllers, path = line.split(":", 2)
        groups.update(dict.fromkeys(controllers.split(","), path))
    for line in _text(root / "proc/self/mountinfo").splitlines():
        mount, _, kind = line.partition(" - ")
        version, _, options = kind.split(" ", 2)
        name = {"cgroup2": "", "cgroup": controller}.get(version)
        if name not in groups or (name and name not in options.split(",")):
            continue
        # In a container, the mount root may be the container's own cgroup even though
        # /proc/self/cgroup shows its path on the host.
        top, point = (_ESCAPED.sub(lambda m: chr(int(m[1], 8)), p) for p in mount.split()[3:5])
        base = root / point.lstrip("/")
        folder = base / os.path.relpath(groups[name], top)
        if ".." in folder.parts or not folder.is_dir():
            folder = base
        yield folder
        while folder != base:
            folder = folder.parent
            yield folder


def _text(path: Path) -> str:
    """Read a kernel pseudo-file, or return an empty string if it cannot be read."""
    try:
        return path.read_text(encoding="utf-8", errors="surrogateescape").strip()
    except OSError:
        return ""
