"""CPU and memory limits, read from cgroup layouts of kernels, containers and batch schedulers."""

import os
from types import SimpleNamespace

import psutil
import pytest

from muzero.host.machine import available_memory, usable_cores, used_memory_fraction

V2_MOUNT = "31 23 0:26 {top} /sys/fs/cgroup rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate"
V1_MEMORY = "33 32 0:33 {top} /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory"
V1_CPU = "34 32 0:30 {top} /sys/fs/cgroup/cpu,cpuacct rw - cgroup cgroup rw,cpu,cpuacct"


@pytest.fixture(autouse=True)
def machine(monkeypatch):
    """Fake a 64 GB machine with an eighth in use, so that other processes cannot affect results."""
    memory = SimpleNamespace(total=64 * 10**9, available=56 * 10**9)
    monkeypatch.setattr(psutil, "virtual_memory", lambda: memory)
    return memory


def make(root, cgroup, mounts, files):
    (root / "proc/self").mkdir(parents=True)
    (root / "proc/self/cgroup").write_text(cgroup + "\n")
    (root / "proc/self/mountinfo").write_text("\n".join(mounts) + "\n")
    for name, text in files.items():
        path = root / "sys/fs/cgroup" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text + "\n")
    return root


def test_container_page_cache_counts_as_available(tmp_path):
    files = {
        "memory.max": "8000",
        "memory.high": "max",
        "memory.current": "7900",
        "memory.stat": "anon 1000\nfile 6800\ninactive_file 4000\nactive_file 2500\nshmem 300",
    }
    root = make(tmp_path, "0::/", [V2_MOUNT.format(top="/")], files)
    assert available_memory(root) == 8000 - (7900 - 6500)
    assert used_memory_fraction(root) == pytest.approx(1400 / 8000)


def test_used_fraction_is_maximum_of_machine_and_container(tmp_path, machine):
    files = {"memory.max": "8000", "memory.current": "4000"}
    root = make(tmp_path, "0::/", [V2_MOUNT.format(top="/")], files)
    assert used_memory_fraction(root) == pytest.approx(0.5)
    machine.available = 16 * 10**9
    assert used_memory_fraction(root) == pytest.approx(0.75)


@pytest.mark.parametrize("limited", ["slurm/memory.max", "slurm/job_7/memory.max", "memory.high"])
def test_limits_of_job_and_parent_cgroups_apply(tmp_path, limited):
    files = {f"{folder}memory.current": "100" for folder in ("", "slurm/", "slurm/job_7/")}
    files |= {f"{folder}memory.max": "max" for folder in ("", "slurm/", "slurm/job_7/")}
    mounts = [V2_MOUNT.format(top="/")]
    root = make(tmp_path, "0::/slurm/job_7", mounts, files | {limited: "1000"})
    assert available_memory(root) == 900


@pytest.mark.parametrize("top", ["/", "/docker/4f"])
def test_cgroup_v1_limits_apply_on_host_and_in_container(tmp_path, top):
    memory, cpu = "memory/", "cpu,cpuacct/"
    if top == "/":
        memory, cpu = memory + "docker/4f/", cpu + "docker/4f/"
    files = {
        memory + "memory.limit_in_bytes": "8000",
        memory + "memory.usage_in_bytes": "7000",
        # Entries without the `total_` prefix exclude child cgroups.
        memory + "memory.stat": "inactive_file 1\ntotal_inactive_file 3000\ntotal_active_file 2000",
        cpu + "cpu.cfs_quota_us": "100000",
        cpu + "cpu.cfs_period_us": "100000",
    }
    cgroup = "5:memory:/docker/4f\n4:cpu,cpuacct:/docker/4f\n1:name=systemd:/docker/4f\n0::/x"
    root = make(tmp_path, cgroup, [V1_MEMORY.format(top=top), V1_CPU.format(top=top)], files)
    assert available_memory(root) == 8000 - (7000 - 5000)
    assert usable_cores(root) == 1


def test_machine_resources_apply_without_cgroup_limits(tmp_path, machine):
    files = {
        "memory/memory.limit_in_bytes": "9223372036854771712",  # "unlimited" in cgroup v1
        "memory/memory.usage_in_bytes": "9000",
        "cpu,cpuacct/cpu.cfs_quota_us": "-1",
        "cpu,cpuacct/cpu.cfs_period_us": "100000",
    }
    mounts = [V1_MEMORY.format(top="/"), V1_CPU.format(top="/")]
    unlimited = make(tmp_path / "unlimited", "5:memory:/\n4:cpu,cpuacct:/", mounts, files)
    for root in (unlimited, tmp_path / "no_control_groups"):
        assert available_memory(root) == machine.available
        assert usable_cores(root) == len(os.sched_getaffinity(0))


@pytest.mark.parametrize(
    ("own", "above", "cores"),
    [
        ("max 100000", "200000 100000", 2),
        ("350000 100000", "max 100000", 3),
        ("50000 100000", "", 1),
    ],
)
def test_cpu_quota_limits_usable_cores(tmp_path, monkeypatch, own, above, cores):
    monkeypatch.setattr(os, "sched_getaffinity", lambda _: set(range(64)))
    files = {"job/cpu.max": own, "cpu.max": above}
    root = make(tmp_path, "0::/job", [V2_MOUNT.format(top="/")], files)
    assert usable_cores(root) == cores


def test_cpu_affinity_limits_usable_cores(tmp_path, monkeypatch):
    monkeypatch.setattr(os, "sched_getaffinity", lambda _: {3, 5, 7})
    root = make(tmp_path, "0::/", [V2_MOUNT.format(top="/")], {"cpu.max": "800000 100000"})
    assert usable_cores(root) == 3
