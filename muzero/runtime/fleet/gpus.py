"""Divides a cluster's GPUs among the learner, the inference servers and the search workers.

Ray's fractional GPUs are bookkeeping: they decide which processes share a card, and limit neither
its memory nor its time. A fraction must fit on a single card.
"""

import math
from dataclasses import dataclass

from muzero.config.runtime import RayRuntimeConfig
from muzero.config.schema import Config

_SHARED_LEARNER = 0.5
_EVALUATOR = 0.001
_UNITS = 10_000  # Ray's resolution of a resource


@dataclass(frozen=True, slots=True, kw_only=True)
class GpuPlan:
    """The GPUs that each process requests; 0 means that it runs on the CPU."""

    learner: float
    """Of the first replica. If it is above 0, each further replica takes a whole GPU."""
    server: float
    worker: float
    num_replicas: int
    num_servers: int

    def max_workers(self, num_gpus: int) -> float:
        """Returns how many workers fit on `num_gpus` GPUs; infinite if workers need none."""
        if self.worker == 0.0:
            return math.inf
        size = round(self.worker * _UNITS)
        if self.learner == 0.0:
            return num_gpus * (_UNITS // size) - self.num_servers
        next_to_learner = (_UNITS - round(self.learner * _UNITS)) // size
        free = max(0, num_gpus - self.num_replicas)
        return free * (_UNITS // size) + next_to_learner - self.num_servers


def plan_gpus(config: Config, num_gpus: int) -> GpuPlan:
    """Returns a plan that fits on `num_gpus` GPUs. The learner shares its GPU only if it must.

    Raises:
        ValueError: The config needs more GPUs than there are.
    """
    runtime, replicas = config.runtime, config.learner.replicas
    assert isinstance(runtime, RayRuntimeConfig)
    if runtime.device.startswith("cuda") and num_gpus == 0:
        raise ValueError(
            f"runtime.device={runtime.device}, but no node of the cluster has a GPU; use auto "
            "or cpu"
        )
    uses_gpu = runtime.device != "cpu" and num_gpus > 0
    if uses_gpu and num_gpus < replicas:
        raise ValueError(
            f"learner.replicas={replicas} needs one GPU per replica, but the cluster has "
            f"{num_gpus}; lower it, or train on CPUs with runtime.device=cpu"
        )
    servers = runtime.num_inference_servers if uses_gpu and runtime.inference == "central" else 0

    def plan(learner: float, server: float, worker: float) -> GpuPlan:
        return GpuPlan(
            learner=learner if uses_gpu else 0.0,
            server=server if servers else 0.0,
            worker=worker,
            num_replicas=replicas,
            num_servers=servers,
        )

    if runtime.gpus_per_worker == 0.0:
        free = num_gpus - replicas
        if servers == 0:
            return plan(1.0, 0.0, 0.0)
        if free > 0:
            return plan(1.0, _round_down(1 / math.ceil(servers / free)), 0.0)
        return plan(_SHARED_LEARNER, _round_down((1 - _SHARED_LEARNER) / servers), 0.0)

    # Servers take the same fraction as workers, so that they pack without gaps.
    size = _round_down(runtime.gpus_per_worker)
    wanted = 1 if runtime.num_workers == "auto" else int(runtime.num_workers)
    for learner in (1.0, min(size, _SHARED_LEARNER)):
        if (found := plan(learner, size, size)).max_workers(num_gpus) >= wanted:
            return found
    others = f"{replicas} learner replica(s)" + (
        f" and {servers} inference server(s)" * bool(servers)
    )
    raise ValueError(
        f"runtime.gpus_per_worker={runtime.gpus_per_worker:g} with runtime.num_workers="
        f"{runtime.num_workers} does not fit: the cluster has {num_gpus} GPU(s), with room for "
        f"{max(0, found.max_workers(num_gpus)):g} such worker(s)"
        + (f" next to {others}" if uses_gpu else "")
        + "; lower either setting, or search on CPUs with runtime.gpus_per_worker=0"
    )


def evaluator_gpus(config: Config, plan: GpuPlan) -> float:
    """Returns the part of the learner's request that goes to the evaluator, if GPUs search."""
    # Other opponents may need the files or programs of the supervisor's node.
    is_movable = set(config.evaluation.opponents) <= {"random"}
    is_one_node = getattr(config.runtime, "address", None) is None
    has_room = plan.learner > _EVALUATOR and plan.server + plan.worker > 0.0
    return (
        _EVALUATOR if has_room and config.evaluation.games and (is_movable or is_one_node) else 0.0
    )


def _round_down(fraction: float) -> float:
    return max(1, math.floor(fraction * _UNITS + 1e-6)) / _UNITS
