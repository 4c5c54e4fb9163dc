"""Starts a private local Ray instance or joins a cluster, and cleans up afterwards."""

import logging
import os
from contextlib import ExitStack
from typing import Any

import ray
import torch
from ray.autoscaler.sdk import request_resources
from ray.exceptions import AuthenticationError

from muzero.config.runtime import RayRuntimeConfig
from muzero.host.machine import usable_cores
from muzero.host.reaper import Reaper
from muzero.host.second_process import blocking_hangups, import_path
from muzero.runtime.fleet.authentication import (
    ADVICE,
    configure_authentication,
    restore_authentication,
)
from muzero.runtime.fleet.health import FleetStalled
from muzero.runtime.fleet.private_start import (
    NO_TPUS,
    environment,
    on_loopback,
    without_api_server,
)
from muzero.runtime.fleet.ray_directory import RayDirectory

logger = logging.getLogger(__name__)

_STORE_SHARE = 0.3  # of the free memory, as in Ray's default
_SMALLEST_STORE = 200_000_000
_ENVIRONMENT = {
    "RAY_USAGE_STATS_ENABLED": "0",  # no telemetry
    # Actors without a GPU see none, and so create no CUDA context.
    "RAY_ACCEL_ENV_VAR_OVERRIDE_ON_ZERO": "1",
    "RAY_IGNORE_UNHANDLED_ERRORS": "1",  # errors of calls that are no longer awaited
    "OMP_NUM_THREADS": "1",
    "MKL_NUM_THREADS": "1",
    "OPENBLAS_NUM_THREADS": "1",
}
_LOCAL_ENVIRONMENT = {
    # Otherwise Ray keeps 100,000 task events for its dashboard, and memory grows for an hour.
    "RAY_task_events_report_interval_ms": "0",
    # Ray's agent processes wait this long for a killed cluster before they exit.
    "RAY_gcs_rpc_server_reconnect_timeout_s": "20",
    # At Ray's default niceness of 15, any other job on the machine starves the actors.
    "RAY_worker_niceness": "0",
}


class Cluster:
    """A connection to Ray.

    Without an address, Ray is started for this run only. Any cluster that runs on this machine or
    is named in the environment is ignored. It contacts no other host, files go to a temporary
    directory, and Ray's processes exit when this one does, even if it is killed.

    Args:
        store_bytes: Size of a local cluster's object store.

    Raises:
        ValueError: Ray cannot be started or reached.
    """

    def __init__(self, config: RayRuntimeConfig, namespace: str, store_bytes: int) -> None:
        self._address = config.address
        self._directory: RayDirectory | None = None
        self._reaper: Reaper | None = None
        self._cores_requested = 0
        options: dict[str, Any] = {
            "namespace": namespace,
            "log_to_driver": False,
            "configure_logging": False,
            "logging_level": logging.ERROR,
        }
        if ray.is_initialized():
            raise ValueError(
                "This process is already connected to Ray, but a run makes its own "
                "connection; call ray.shutdown() first."
            )
        for name, value in _ENVIRONMENT.items():
            os.environ.setdefault(name, value)
        configure_authentication(is_local=self.is_local)
        if config.address is None:
            self._directory = RayDirectory()
            options |= {
                "address": "local",
                "include_dashboard": False,
                "_temp_dir": self._directory.path,
                "object_store_memory": store_bytes,
                "num_cpus": min(usable_cores(), config.cores or usable_cores()),
                "num_gpus": _usable_gpus(config.device),
                "resources": dict(NO_TPUS),
            }
        else:
            options["address"] = config.address
        try:
            with ExitStack() as stack:
                stack.enter_context(without_api_server())  # the address `local` starts a head too
                if self.is_local:
                    stack.enter_context(on_loopback())
                    # Ray's agents and workers would outlive a killed command by up to a minute.
                    self._reaper = Reaper()
                    stack.enter_context(environment(self._reaper.variables))
                    stack.enter_context(
                        environment(_local_variables(config.device) | import_path())
                    )
                    stack.enter_context(blocking_hangups())
                ray.init(**options)
        except (AuthenticationError, RuntimeError, ValueError, OSError) as error:
            self._clean_up()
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

    def request_cores(self, count: int) -> None:
        """Requests `count` cores in total from the autoscaler, if the cluster has one.

        The request stands until the next one.
        """
        if count != self._cores_requested:
            request_resources(num_cpus=count)
            self._cores_requested = count

    def check(self) -> None:
        """Checks that a local Ray instance is still alive.

        Raises:
            FleetStalled: One of its processes has exited, so no call would complete.
        """
        node = ray._private.worker._global_node
        dead: list[str] = (
            [kind for kind, _ in node.dead_processes()] if self.is_local and node else []
        )
        if dead:
            raise FleetStalled(
                f"Ray has failed: its process {' and '.join(dead)} has ended (killed, or out "
                "of memory?)"
            )

    def close(self) -> None:
        """Disconnects, and stops Ray if it was started for this run."""
        try:
            self.request_cores(0)  # a request outlives the driver that made it
        except Exception as error:  # Ray raises various errors if the cluster is gone
            logger.warning("the cluster's autoscaler may keep nodes for this run: %r", error)
        ray.shutdown()
        self._clean_up()

    def _clean_up(self) -> None:
        restore_authentication()
        if self._reaper is not None:
            self._reaper.close()
            self._reaper = None
        if self._directory is not None:
            self._directory.remove()
            self._directory = None


def _usable_gpus(device: str) -> int:
    """Returns the number of GPUs that torch can use, or 1 if `device` names a specific one.

    Ray's own count includes Apple silicon, and NVIDIA cards that a CPU-only torch cannot use.
    """
    if not torch.cuda.is_available():
        return 0
    return 1 if ":" in device else torch.cuda.device_count()


def _local_variables(device: str) -> dict[str, str]:
    """Returns the environment variables for starting Ray, which later runs must not inherit.

    For a device such as `cuda:1`, they hide the other GPUs.
    """
    variables = {name: os.environ.get(name, value) for name, value in _LOCAL_ENVIRONMENT.items()}
    index, visible = device.partition(":")[2], os.environ.get("CUDA_VISIBLE_DEVICES")
    if index:
        variables["CUDA_VISIBLE_DEVICES"] = visible.split(",")[int(index)] if visible else index
    return variables


def store_bytes(available: int, replay_bytes: int, weight_bytes: int, num_workers: int) -> int:
    """Returns an object store size that fits a copy of the buffer, batches, inserts and weights."""
    wanted = replay_bytes + 8 * weight_bytes + 64_000_000 + 16_000_000 * num_workers
    return max(_SMALLEST_STORE, min(int(available * _STORE_SHARE), 2 * wanted))
