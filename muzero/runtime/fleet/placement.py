"""Creates each role's actor, with its resources, its node and its device."""

import logging
import math
from dataclasses import replace
from pathlib import Path
from typing import Any

import ray
from ray.util.scheduling_strategies import NodeAffinitySchedulingStrategy

from muzero.config.runtime import RayRuntimeConfig
from muzero.config.schema import Config
from muzero.envs.base import EnvSpec
from muzero.runtime.fleet.actor_manager import (
    EVALUATOR,
    GATEKEEPER,
    LEARNER,
    SERVER,
    SHARD,
    WORKER,
    ManagedActor,
)
from muzero.runtime.fleet.actors import Actor, ShardActor, WeightStoreActor
from muzero.runtime.fleet.cluster import Cluster
from muzero.runtime.fleet.gpus import evaluator_gpus, plan_gpus
from muzero.runtime.fleet.learner_actors import CONTROL, LearnerActor
from muzero.runtime.fleet.match_actors import EvaluatorActor, GatekeeperActor
from muzero.runtime.fleet.search_actors import InferenceActor, WorkerActor
from muzero.runtime.fleet.server_size import num_clients

logger = logging.getLogger(__name__)


class Placement:
    """Creates actors where there is room for them.

    The weight store, the shards, the evaluator and the gatekeeper stay on the supervisor's node.
    Workers and servers are spread over the cluster. If they use GPUs, the evaluator does too.

    Raises:
        ValueError: The cluster has fewer CPUs or GPUs than the config needs.
    """

    def __init__(
        self,
        config: Config,
        spec: EnvSpec,
        run_dir: Path,
        cluster: Cluster,
        *,
        with_next_observation: bool = False,
    ) -> None:
        assert isinstance(config.runtime, RayRuntimeConfig)
        self._config, self._runtime, self._cluster = config, config.runtime, cluster
        self._spec, self._with_next = spec, with_next_observation
        self._run_dir = run_dir.resolve()
        self.gpus = plan_gpus(config, int(cluster.num_gpus))
        self._evaluator_gpus = evaluator_gpus(config, self.gpus)
        node = self._node = ray.get_runtime_context().get_node_id()
        # Ray may move an actor with a soft affinity to any node, even if this one has room. Shards
        # must stay with the run directory, and the roles pinned here need no free cores.
        self._supervisor_node = NodeAffinitySchedulingStrategy(node, soft=False)
        self._prefer_supervisor_node = NodeAffinitySchedulingStrategy(node, soft=True)
        self.first_workers = self.max_workers()
        """Number of workers at the start."""
        self._learner_cpus = self._worker_cpus = 1.0
        cpus = cluster.num_cpus
        if cluster.is_local:
            # Workers share the cores that the learner leaves; further replicas reserve none.
            self._learner_cpus = min(1.0, cpus / 2)
            share = (cpus - self._learner_cpus) / self.first_workers
            self._worker_cpus = min(1.0, math.floor(1000 * share) / 1000)
        else:
            self._check_cores(cpus)

    def _check_cores(self, cpus: float) -> None:
        runtime, replicas = self._runtime, self._config.learner.replicas
        if runtime.num_workers == "auto":
            if cpus <= replicas:
                logger.warning(
                    "The cluster has %g core(s), and the learner takes %d. Self-play starts when "
                    "another node joins.",
                    cpus,
                    replicas,
                )
        elif int(runtime.num_workers) + replicas > cpus:
            raise ValueError(
                f"runtime.num_workers={runtime.num_workers} and learner.replicas={replicas} need "
                f"one core each, but the cluster at {runtime.address} has {cpus:g} cores; lower "
                "them, or set runtime.num_workers=auto"
            )

    def max_workers(self) -> int:
        """Returns the number of workers that the live nodes have room for; at least 1."""
        cluster, wanted = self._cluster, self._runtime.num_workers
        limits = [self.gpus.max_workers(int(cluster.num_gpus))]
        if wanted != "auto":
            limits.append(int(wanted))
        if wanted == "auto" or not cluster.is_local:
            limits.append(int(cluster.num_cpus) - self._config.learner.replicas)
        return max(1, int(min(limits)))

    def make(self, actor: ManagedActor) -> Any:
        """Creates the actor of `actor` and returns its handle."""
        config, seconds = self._config, self._runtime.deadline_seconds
        role, index, incarnation = actor.role, actor.index, actor.incarnation
        if role == WORKER:
            gpus = self.gpus.worker
            options: dict[str, Any] = {"num_cpus": self._worker_cpus, "num_gpus": gpus}
            if not self._cluster.is_local:
                options["scheduling_strategy"] = "SPREAD"
            actor_class = _remote(WorkerActor, **options)
            return actor_class.remote(_with_device(config, gpus), index, incarnation, seconds)
        if role == LEARNER:
            gpus = round(self.gpus.learner - self._evaluator_gpus, 4)
            options = {"num_cpus": self._learner_cpus, "num_gpus": gpus}
            if gpus == 0.0:
                options["scheduling_strategy"] = self._prefer_supervisor_node
            actor_class = _remote(LearnerActor, **options)
            return actor_class.remote(_with_device(config, gpus), incarnation, seconds)
        if role == SERVER:
            return self._make_server()
        if role == EVALUATOR and (gpus := self._evaluator_gpus):
            actor_class = _remote(EvaluatorActor, num_cpus=0, num_gpus=gpus)
            return actor_class.remote(_with_device(config, gpus), self._node)
        config = _with_device(config, 0.0)
        options = {"num_cpus": 0, "scheduling_strategy": self._supervisor_node}
        if role == SHARD:
            directory = self._run_dir / "replay_log" / f"shard_{index}"
            count = self._runtime.num_replay_shards
            log = directory if self._runtime.log_inserts else None
            actor_class = _remote(ShardActor, **options)
            return actor_class.remote(
                config, self._spec, index, count, incarnation, log, self._with_next
            )
        if role == EVALUATOR:
            return _remote(EvaluatorActor, **options).remote(config)
        if role == GATEKEEPER:
            return _remote(GatekeeperActor, **options).remote(config)
        is_gated = config.gatekeeping.interval > 0
        return _remote(WeightStoreActor, **options).remote(is_gated)

    def _make_server(self) -> Any:
        config, gpus = self._config, self.gpus.server
        options: dict[str, Any] = {"num_cpus": 0, "num_gpus": gpus}
        if gpus == 0.0:
            is_local = self._cluster.is_local
            options["scheduling_strategy"] = self._supervisor_node if is_local else "SPREAD"
        clients = num_clients(config, self.max_workers())
        actor_class = _remote(InferenceActor, **options)
        return actor_class.remote(
            _with_device(config, gpus), clients, self._runtime.deadline_seconds
        )


def _remote(actor_class: type[Actor], **options: Any) -> Any:
    """Returns a Ray actor class with `options`. The supervisor restarts actors, Ray never does."""
    decorate: Any = ray.remote
    if actor_class is InferenceActor:
        options["max_concurrency"] = 64  # calls from other hosts wait for a shared batch
    if issubclass(actor_class, LearnerActor):
        decorate = decorate(concurrency_groups={CONTROL: 4})
    return decorate(actor_class).options(max_restarts=0, max_task_retries=0, **options)


def _with_device(config: Config, gpus: float) -> Config:
    """Returns the config for an actor with `gpus` GPUs. Ray shows it only its own, as `cuda:0`."""
    device = "cuda" if config.runtime.device.startswith("cuda") else "auto"
    return replace(config, runtime=replace(config.runtime, device=device if gpus else "cpu"))
