"""The Ray actors of the learner and of its replicas, which the learner starts and drives."""

import sys
from typing import Any

import ray

from muzero.config.runtime import RayRuntimeConfig
from muzero.config.schema import Config
from muzero.learner import Learner
from muzero.learner.device.replication import LOOPBACK
from muzero.runtime.assembly.components import Builder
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
    """Returns this process's address for other replicas; the loopback address in a local fleet."""
    assert isinstance(config.runtime, RayRuntimeConfig)
    if config.runtime.address is None:
        return LOOPBACK
    return str(ray.util.get_node_ip_address())


class ReplicaActor(Replica, Actor):
    """A replica of the learner."""

    def __init__(self, config: Config) -> None:
        prepare_process(config)
        super().__init__(Builder.of(config).learner(), own_host(config))


class ActorHost:
    """Hosts a replica in a Ray actor; implements `ReplicaHost`.

    Args:
        has_gpu: Whether it requests its own GPU.
        is_local: Whether the fleet runs on one machine. Otherwise it needs a free core on any node.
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
        """The actor's process id, once it is ready."""

    def send(self, name: str, *arguments: Any) -> None:
        """Sends a request to the replica."""
        self._answer = getattr(self._actor, name).remote(*arguments)

    def wait(self, seconds: float | None = None) -> bool:
        """Waits for the response; returns whether it has arrived."""
        return bool(ray.wait([self._answer], timeout=seconds)[0])

    def receive(self) -> Any:
        """Returns the response, or raises the replica's error."""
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
        """Kills the actor."""
        ray.kill(self._actor)


def replicate(learner: Learner, config: Config) -> Replicas | None:
    """Like `make_replicas`, with Ray actors instead of child processes."""
    assert isinstance(config.runtime, RayRuntimeConfig)
    has_gpu, is_local = learner.device.type == "cuda", config.runtime.address is None

    def make(rank: int, own: Config) -> ActorHost:
        return ActorHost(own, has_gpu=has_gpu, is_local=is_local)

    return make_replicas(learner, config, make, host=own_host(config))


_concurrent: Any = ray.method(concurrency_group=CONTROL)


class LearnerActor(Training, Actor):
    """The learner. `run` occupies its main thread, and `CONTROL` methods run concurrently."""

    def __init__(self, config: Config, incarnation: int, seconds: float) -> None:
        prepare_process(config)
        # By default a loader thread can hold the GIL for 5 ms, which is half of a small step.
        sys.setswitchinterval(_SWITCH_SECONDS)
        self._links = LearnerRayCalls(seconds)
        super().__init__(config, incarnation, self._links, replicate)

    @_concurrent
    def set_peers(self, shards: list[ShardAddress], store: Any) -> None:
        """Sets the shards and the weight store to use."""
        is_new = self._links.store is None or store != self._links.store
        self._links.store = store
        self.connect(shards)
        if is_new:
            self.republish()

    @_concurrent
    def exchange(self, allowance: int) -> LearnerStatus:
        """Sets a new sampling allowance and returns the learner's status."""
        self.allow(allowance)
        return self.status()

    tune = _concurrent(Training.tune)
    snapshot = _concurrent(Training.snapshot)
    stop = _concurrent(Training.stop)
