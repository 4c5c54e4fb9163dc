"""A fleet's learner as a Ray actor, and its replicas, which it makes and asks."""

import sys
from typing import Any

import ray

from muzero.config.runtime import RayRuntimeConfig
from muzero.config.schema import Config
from muzero.learner import Learner
from muzero.learner.replication import LOOPBACK
from muzero.runtime.build.components import Builder
from muzero.runtime.fleet.actors import Actor
from muzero.runtime.fleet.calls import LearnerRayCalls, describe, own_error
from muzero.runtime.fleet.messages import LearnerStatus, ShardAddress
from muzero.runtime.fleet.process import prepare_process
from muzero.runtime.fleet.training import Training
from muzero.runtime.replicas import Replicas, make_replicas
from muzero.runtime.replicas.process import Replica

_SWITCH_SECONDS = 2e-4
CONTROL = "control"


def own_host(config: Config) -> str:
    """Where this process is reached by the learner's other replicas: a fleet on one machine needs no network."""
    assert isinstance(config.runtime, RayRuntimeConfig)
    if config.runtime.address is None:
        return LOOPBACK
    return str(ray.util.get_node_ip_address())


class ReplicaActor(Replica, Actor):
    """A replica of the learner."""

    def __init__(self, config: Config) -> None:
        prepare_process(config)
        super().__init__(Builder.of(config).learner(), own_host(config))


class ActorPlace:
    """An actor that works as a replica; see `Place`.

    Args:
        has_gpu: It computes on a GPU of its own.
        is_local: On this machine, beside the fleet's other roles; otherwise on any node with a free core.
    """

    def __init__(self, config: Config, *, has_gpu: bool, is_local: bool) -> None:
        options: dict[str, Any] = {"num_cpus": 0 if is_local else 1}
        if has_gpu:
            options["num_gpus"] = 1
        if not is_local:
            options["scheduling_strategy"] = "SPREAD"
        made: Any = ray.remote(ReplicaActor)
        self._actor = made.options(max_restarts=0, **options).remote(config)
        self._answer = self._actor.ready.remote()
        self.process_id = 0
        """Of the actor, once it has said that it is ready."""

    def send(self, name: str, *arguments: Any) -> None:
        """See `Place`."""
        self._answer = getattr(self._actor, name).remote(*arguments)

    def wait(self, seconds: float | None = None) -> bool:
        """See `Place`."""
        return bool(ray.wait([self._answer], timeout=seconds)[0])

    def receive(self) -> Any:
        """See `Place`."""
        try:
            answer = ray.get(self._answer)
            self.process_id = self.process_id or answer
            return answer
        except ray.exceptions.RayError as error:
            own = own_error(error)
            if type(own) is ValueError:
                raise own from error
            raise RuntimeError(describe(error)) from error

    def close(self, *, at_once: bool = False) -> None:
        """See `Place`."""
        ray.kill(self._actor)


def replicate(learner: Learner, config: Config) -> Replicas:
    """See `make_replicas`: with actors, on this machine or on the nodes of the cluster."""
    assert isinstance(config.runtime, RayRuntimeConfig)
    has_gpu, is_local = learner.device.type == "cuda", config.runtime.address is None

    def make(rank: int, own: Config) -> ActorPlace:
        return ActorPlace(own, has_gpu=has_gpu, is_local=is_local)

    return make_replicas(learner, config, make, host=own_host(config))


_beside: Any = ray.method(concurrency_group=CONTROL)


class LearnerActor(Training, Actor):
    """The learner; `run` occupies its main thread, and those of the group `CONTROL` are answered beside it."""

    def __init__(self, config: Config, incarnation: int, seconds: float) -> None:
        prepare_process(config)
        # Loaders and learner share the interpreter: by default one may keep it from the other for 5 ms, half a small step.
        sys.setswitchinterval(_SWITCH_SECONDS)
        self._links = LearnerRayCalls(seconds)
        super().__init__(config, incarnation, self._links, replicate)

    @_beside
    def meet(self, shards: list[ShardAddress], store: Any) -> None:
        """Use these shards and this store from now on."""
        is_new = self._links.store is None or store != self._links.store
        self._links.store = store
        self.connect(shards)
        if is_new:
            self.publish_anew()

    @_beside
    def exchange(self, allowance: int) -> LearnerStatus:
        """Take a new allowance, tell what has happened."""
        self.allow(allowance)
        return self.status()

    tune = _beside(Training.tune)
    snapshot = _beside(Training.snapshot)
    stop = _beside(Training.stop)
