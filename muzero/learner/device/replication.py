"""Data-parallel training: synchronizes the gradients or weights of learner replicas.

All replicas train the same network. The learner calls `reduce` after the backward pass and `mix`
after the optimizer step. A single learner uses `Alone`, which does nothing.
"""

import logging
import socket
from collections.abc import Sequence
from datetime import timedelta
from typing import Any, NamedTuple

import numpy as np
import numpy.typing as npt
import torch
import torch.distributed as distributed
from torch import Tensor

logger = logging.getLogger(__name__)

Vector = npt.NDArray[np.float32]
LOOPBACK = "127.0.0.1"


class Synchronization:
    """Hooks for the exchange between replicas in each learner step. By default they do nothing."""

    def reduce(self, tensors: list[Tensor]) -> None:
        """Averages the loss, gradients and BatchNorm statistics over the replicas, in place."""

    def mix(self, shared: list[Tensor]) -> None:
        """Mixes in other replicas' weights after the optimizer step."""


class Alone(Synchronization):
    """The synchronization of a learner without replicas."""


class AllReduce(Synchronization):
    """Synchronous data parallelism: each replica has part of a batch, and all apply one update.

    If a collective fails because a replica has died or hangs, the step uses only this replica's
    part.

    Args:
        group: The replicas' process group.
    """

    def __init__(self, group: Any) -> None:
        self._group = group
        self.share = 1.0
        """This replica's fraction of the batch. The fractions of all replicas sum to 1."""
        self.has_failed = False
        """Whether a collective has failed, which makes the group unusable."""

    def reduce(self, tensors: list[Tensor]) -> None:
        """Replaces each tensor by its mean over the replicas, weighted by `share`."""
        if self.has_failed:
            return
        flat = torch.cat([tensor.reshape(-1) for tensor in tensors]).mul_(self.share)
        try:
            self._group.allreduce([flat]).wait()
        except RuntimeError as error:
            self.has_failed = True
            logger.debug("all-reduce between the learner replicas failed: %s", error)
            return
        write_vector(tensors, flat)


class Gossip(Synchronization):
    """Gossip averaging (GALA): averages the weights with any that a peer has sent."""

    def __init__(self) -> None:
        self.received: Vector | None = None
        """The peer's weights; None if there are no new ones."""

    def mix(self, shared: list[Tensor]) -> None:
        """Averages `shared` with the received weights, if there are new ones."""
        if self.received is None:
            return
        theirs = torch.tensor(self.received).to(shared[0].device)
        own = torch.cat([tensor.reshape(-1) for tensor in shared])
        write_vector(shared, own.lerp_(theirs, 0.5))
        self.received = None


class Meeting(NamedTuple):
    """Rendezvous address at which replicas form a process group."""

    host: str
    port: int
    generation: int
    """Increases with each new group, so that a dead replica's stale keys are not reused."""


class MeetingPlace:
    """Rendezvous server that listens only on `host`, for as long as this object exists."""

    def __init__(self, host: str = LOOPBACK) -> None:
        # Torch's own server would listen on every interface.
        listener = socket.create_server((host, 0))
        self._host, self._port = listener.getsockname()[:2]
        self._generation = 0
        self._store = distributed.TCPStore(
            self._host,
            self._port,
            is_master=True,
            wait_for_workers=False,
            master_listen_fd=listener.detach(),
        )

    def next_meeting(self) -> Meeting:
        """Returns the rendezvous for a new group."""
        self._generation += 1
        return Meeting(self._host, self._port, self._generation)


def join_group(
    meeting: Meeting, rank: int, size: int, device: torch.device, *, host: str, seconds: float
) -> Any:
    """Joins a process group of `size` replicas, and waits for the others.

    CPU replicas use Gloo. GPU replicas, which have one GPU each, use NCCL.

    Args:
        host: The address at which the other replicas reach this one.
        seconds: Timeout for joining and for each collective.

    Raises:
        RuntimeError: If the other replicas do not join in time.
    """
    timeout = timedelta(seconds=seconds)
    server = distributed.TCPStore(meeting.host, meeting.port, is_master=False, timeout=timeout)
    store = distributed.PrefixStore(str(meeting.generation), server)
    if device.type == "cuda":
        nccl: Any = distributed.ProcessGroupNCCL
        options = nccl.Options()
        options._timeout = timeout
        return nccl(store, rank, size, options)
    gloo: Any = distributed.ProcessGroupGloo
    options = gloo._Options()
    options._devices = [gloo.create_device(hostname=host)]
    options._timeout = timeout
    return gloo(store, rank, size, options)


def in_peer(rank: int, turn: int, present: Sequence[int]) -> int | None:
    """Returns the rank whose weights `rank` receives in step `turn`, or None without peers.

    This is the directed exponential graph: the distance around the ring of present replicas cycles
    through 1, 2, 4, ..., so an update reaches `n` replicas in log2(n) steps.
    """
    others = len(present) - 1
    if others < 1:
        return None
    hop = 1 << turn % others.bit_length()
    return present[(list(present).index(rank) - hop) % len(present)]


def spread(vectors: Sequence[Vector]) -> float:
    """Returns the RMS distance of the replicas from their mean, relative to the mean's norm."""
    mean = np.mean(vectors, axis=0)
    distances = [float(np.linalg.norm(vector - mean)) for vector in vectors]
    length = float(np.linalg.norm(mean))
    return float(np.sqrt(np.mean(np.square(distances)))) / max(length, 1e-12)


def to_vector(tensors: Sequence[Tensor]) -> Vector:
    """Concatenates copies of the tensors into one flat array on the CPU."""
    if not tensors:
        return np.empty(0, np.float32)
    flat = torch.cat([tensor.detach().reshape(-1) for tensor in tensors])
    return np.asarray(flat.cpu().numpy())


@torch.no_grad()
def write_vector(tensors: Sequence[Tensor], flat: Tensor) -> None:
    """Copies a flat vector back into the tensors, inverting `to_vector`."""
    start = 0
    for tensor in tensors:
        tensor.copy_(flat[start : start + tensor.numel()].view(tensor.shape))
        start += tensor.numel()
