"""The cores and GPUs that a run plans for, and the search workers that they have room for."""

from typing import NamedTuple

from muzero.config.runtime import RayRuntimeConfig
from muzero.config.schema import Config
from muzero.host import machine
from muzero.runtime.fleet.gpus import plan_gpus


class Hardware(NamedTuple):
    """The totals of all nodes."""

    cores: int
    gpus: int


def hardware_of(config: Config) -> Hardware:
    """Returns `runtime.cores` and `runtime.gpus`, or else what this machine has.

    This machine says nothing about a cluster. One that has not been counted is assumed to have
    just what the settings ask for.
    """
    runtime = config.runtime
    if isinstance(runtime, RayRuntimeConfig) and runtime.address is not None:
        workers = int(runtime.num_workers) if runtime.num_workers.isdecimal() else 1
        replicas = config.learner.replicas
        cores = max(runtime.cores or workers + replicas, runtime.max_workers + replicas)
        gpus = replicas * runtime.device.startswith("cuda")
    else:
        cores = runtime.cores or machine.usable_cores()
        gpus = _own_gpus(runtime.device)
    if runtime.gpus is not None and runtime.device != "cpu":
        gpus = runtime.gpus
    return Hardware(cores, gpus)


def _own_gpus(device: str) -> int:
    import torch  # slow to import

    from muzero.runtime.assembly.devices import has_gpu

    if not has_gpu(device):
        return 0
    return 1 if ":" in device else max(torch.cuda.device_count(), 1)


def count_cluster(runtime: RayRuntimeConfig) -> Hardware:
    """Briefly joins the cluster at `runtime.address`. Raises ValueError if that fails."""
    from muzero.runtime.fleet.cluster import Cluster  # imports Ray, which is slow

    cluster = Cluster(runtime, "muzero-survey", store_bytes=0)
    try:
        return Hardware(max(int(cluster.num_cpus), 1), int(cluster.num_gpus))
    finally:
        cluster.close()


def num_workers(config: Config) -> int:
    """Returns the number of processes that will play."""
    runtime = config.runtime
    if not isinstance(runtime, RayRuntimeConfig):
        return 1
    if runtime.num_workers.isdecimal():
        return max(int(runtime.num_workers), 1)
    cores, gpus = hardware_of(config)
    count = min(cores - config.learner.replicas, runtime.max_workers or cores)
    if runtime.gpus_per_worker and gpus:
        count = int(min(count, plan_gpus(config, gpus).max_workers(gpus)))
    return max(count, 1)


def searching_gpus(config: Config) -> float:
    """Returns the number of GPUs that search. One that also learns counts as half."""
    runtime = config.runtime
    gpus = hardware_of(config).gpus
    if gpus == 0 or config.search.device == "cpu":
        return 0.0
    if not isinstance(runtime, RayRuntimeConfig):
        return 0.5
    wanted = runtime.gpus_per_worker * num_workers(config)
    if runtime.inference == "central":
        wanted = runtime.num_inference_servers
    return min(wanted, max(gpus - config.learner.replicas, 0.5))
