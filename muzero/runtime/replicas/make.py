"""Creates the learner replicas that a config specifies."""

from collections.abc import Callable
from dataclasses import replace

import torch

from muzero.config.runtime import replica_timeout
from muzero.config.schema import Config
from muzero.learner import Learner
from muzero.learner.device.replication import LOOPBACK
from muzero.runtime.child import Child
from muzero.runtime.replicas import process
from muzero.runtime.replicas.base import Replicas
from muzero.runtime.replicas.independent import AsynchronousReplicas, GossipReplicas
from muzero.runtime.replicas.lockstep import Lockstep
from muzero.runtime.replicas.pipelined import Pipelined
from muzero.runtime.replicas.pool import ReplicaHost, ReplicaPool


def make_replicas(
    learner: Learner,
    config: Config,
    make: Callable[[int, Config], ReplicaHost] | None = None,
    *,
    host: str = LOOPBACK,
) -> Replicas | None:
    """Returns `learner` with the replicas of `learner.replicas`, which start as its copies.

    The result is None for a single learner that is not asynchronous, whose `step` is simply called.

    Args:
        make: Starts the replica of a rank; training does not wait for it to be ready. None starts
            local processes, which the first step waits for.
        host: This machine's address, for the other replicas.

    Raises:
        ValueError: The learner is on a GPU, and there are fewer GPUs than replicas.
    """
    count = config.learner.replicas
    if count == 1:
        return Pipelined(learner) if learner.is_asynchronous else None
    timeout = replica_timeout(config.runtime)
    devices = [] if make else replica_devices(learner.device, count)

    def place(rank: int) -> ReplicaHost:
        if make is not None:
            return make(rank, config)
        return Child(
            process.__name__,
            replace(config, runtime=replace(config.runtime, device=devices[rank])),
            who=f"replica {rank} of the learner",
            advice="the others do its work",
            timeout_seconds=timeout,
        )

    pool = ReplicaPool(place, count - 1, waits=make is None, timeout_seconds=timeout)
    if config.learner.sync == "allreduce":
        return Lockstep(learner, pool, host)
    if config.learner.sync == "gossip":
        return GossipReplicas(learner, pool)
    return AsynchronousReplicas(learner, pool)


def replica_devices(first: torch.device, count: int) -> list[str]:
    """Returns each replica's device: the CPU, or consecutive GPUs from the first learner's.

    Raises:
        ValueError: There are not enough GPUs.
    """
    if first.type != "cuda":
        return [first.type] * count
    index = first.index or 0
    present = torch.cuda.device_count() - index
    if count > present:
        raise ValueError(
            f"learner.replicas={count}, but from {first} on this machine shows {present} GPU(s), "
            "and each replica needs one; lower it, or train on the CPU with runtime.device=cpu"
        )
    return [f"cuda:{index + rank}" for rank in range(count)]
