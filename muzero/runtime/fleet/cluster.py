"""Ray on this machine, or a cluster that is there: started and left without a trace."""

import logging
import os
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import ray
import torch
from ray.autoscaler.sdk import request_resources
from ray.exceptions import AuthenticationError

from muzero.config.runtime import RayRuntimeConfig
from muzero.host.machine import usable_cores
from muzero.runtime.fleet.authentication import ADVICE, configure_authentication
from muzero.runtime.fleet.health import FleetStalled
from muzero.runtime.fleet.ray_folder import RayFolder

logger = logging.getLogger(__name__)

_STORE_SHARE = 0.3  # of the free memory, Ray's own choice
_SMALLEST_STORE = 200_000_000
_ENVIRONMENT = {
    "RAY_USAGE_STATS_ENABLED": "0",  # no report leaves the machine
    "RAY_ACCEL_ENV_VAR_OVERRIDE_ON_ZERO": "1",  # roles without a GPU see none, and make no context on it
    "RAY_IGNORE_UNHANDLED_ERRORS": "1",  # answers that nobody waits for any more
    "OMP_NUM_THREADS": "1",
    "MKL_NUM_THREADS": "1",
    "OPENBLAS_NUM_THREADS": "1",
}


class Cluster:
    """A connection to Ray.

    Without an address Ray is started for this run alone: whatever cluster runs on this machine or is named in the environment
    is left alone, the dashboard stays off, files lie in a folder that goes with the run, and processes end with this one
    whatever ends it.

    Args:
        store_bytes: What the run wants of the object store of a local cluster.

    Raises:
        ValueError: Ray cannot be started or reached.
    """

    def __init__(self, config: RayRuntimeConfig, namespace: str, store_bytes: int) -> None:
        self._address = config.address
        self._folder: RayFolder | None = None
        self._cores_asked = 0
        options: dict[str, Any] = {
            "namespace": namespace,
            "log_to_driver": False,
            "configure_logging": False,
            "logging_level": logging.ERROR,
        }
        if ray.is_initialized():
            raise ValueError(
                "this process is connected to Ray already; a run starts its own: call ray.shutdown() first"
            )
        for name, value in _ENVIRONMENT.items():
            os.environ.setdefault(name, value)
        configure_authentication(is_local=self.is_local)
        if config.address is None:
            # Ray keeps the history of 100,000 calls for its dashboard, in memory that grows for an hour.
            os.environ.setdefault("RAY_task_events_report_interval_ms", "0")
            # Ray's helper processes hold out so long for a cluster that was killed, before they end.
            os.environ.setdefault("RAY_gcs_rpc_server_reconnect_timeout_s", "20")
            # At the low priority that Ray gives them (15), roles starve beside anything else that the machine does.
            os.environ.setdefault("RAY_worker_niceness", "0")
            self._folder = RayFolder()
            options |= {
                "address": "local",
                "include_dashboard": False,
                "_temp_dir": self._folder.path,
                "object_store_memory": store_bytes,
                "num_cpus": usable_cores(),
                "num_gpus": _usable_gpus(config.device),
            }
        else:
            options["address"] = config.address
        try:
            with _only_gpu(config.device if self.is_local else ""):
                ray.init(**options)
        except (AuthenticationError, RuntimeError, ValueError, OSError) as error:
            self._remove_folder()
            where = "on this machine" if config.address is None else f"at {config.address}"
            advice = "" if self.is_local else f"\n{ADVICE}"
            raise ValueError(
                f"Ray cannot be started {where} (runtime.address={config.address}): {error}{advice}"
            ) from error

    @property
    def is_local(self) -> bool:
        """Whether Ray was started for this run."""
        return self._address is None

    @property
    def num_cpus(self) -> float:
        """Cores of the live nodes."""
        return float(ray.cluster_resources().get("CPU", 0.0))

    @property
    def num_gpus(self) -> float:
        """GPUs of the live nodes."""
        return float(ray.cluster_resources().get("GPU", 0.0))

    def ask_for_cores(self, count: int) -> None:
        """Have the cluster's autoscaler make room for `count` cores in all, until it is asked for another number.

        Without an autoscaler nothing comes of it.
        """
        if count != self._cores_asked:
            request_resources(num_cpus=count)
            self._cores_asked = count

    def check(self) -> None:
        """See whether the Ray that was started for this run still lives.

        Raises:
            FleetStalled: One of its processes has ended, and no call will be answered any more.
        """
        node = ray._private.worker._global_node
        dead: list[str] = (
            [kind for kind, _ in node.dead_processes()] if self.is_local and node else []
        )
        if dead:
            raise FleetStalled(
                f"Ray has broken down: its process {' and '.join(dead)} has ended (killed, or out of memory?)"
            )

    def close(self) -> None:
        """Leave the cluster; one that was started for this run ends."""
        try:
            self.ask_for_cores(0)  # a request outlives who made it
        except Exception as error:  # the cluster may be gone, in ways that Ray cannot tell
            logger.warning("the cluster's autoscaler may keep nodes for this run: %r", error)
        ray.shutdown()
        self._remove_folder()

    def _remove_folder(self) -> None:
        if self._folder is not None:
            self._folder.remove()
            self._folder = None


def _usable_gpus(device: str) -> int:
    """Returns the number of GPUs that torch can use, or 1 if `device` names a specific one.

    Ray's own count includes Apple silicon, and NVIDIA cards that a CPU-only torch cannot use.
    """
    if not torch.cuda.is_available():
        return 0
    return 1 if ":" in device else torch.cuda.device_count()


@contextmanager
def _only_gpu(device: str) -> Iterator[None]:
    """Show a Ray that starts the GPU of `cuda:1` alone, which it would choose by itself otherwise.

    Later it reads the variable no more, and the next run of this process counts all GPUs again.
    """
    index, visible = device.partition(":")[2], os.environ.get("CUDA_VISIBLE_DEVICES")
    if not index:
        yield
        return
    os.environ["CUDA_VISIBLE_DEVICES"] = visible.split(",")[int(index)] if visible else index
    try:
        yield
    finally:
        del os.environ["CUDA_VISIBLE_DEVICES"]
        if visible is not None:
            os.environ["CUDA_VISIBLE_DEVICES"] = visible


def store_bytes(available: int, replay_bytes: int, weight_bytes: int, num_workers: int) -> int:
    """Size of a local object store: room for a checkpoint's copy of the replay, batches, inserts and weights."""
    wanted = replay_bytes + 8 * weight_bytes + 64_000_000 + 16_000_000 * num_workers
    return max(_SMALLEST_STORE, min(int(available * _STORE_SHARE), 2 * wanted))
