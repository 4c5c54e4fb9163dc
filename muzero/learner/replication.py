"""Several learners of one run: how their gradients or weights become one.

Every replica trains the same network. `reduce` stands behind the backward pass, `mix` behind the update; a single learner has
`Alone`, which does nothing.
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
    """What a replica does with the others in each of its learner steps: nothing, unless a subclass says otherwise."""

    def reduce(self, tensors: list[Tensor]) -> None:
        """Make loss, gradients and the norms' statistics those of all replicas, in place."""

    def mix(self, shared: list[Tensor]) -> None:
        """Take in other replicas' weights, behind the update."""


class Alone(Synchronization):
    """There is no other replica."""


class AllReduce(Synchronization):
    """Every replica learns from its share of a batch, and all make the same update of the whole.

    Where a collective fails, because a replica has died or hangs, the step is made of this replica's share alone.

    Args:
        group: The replicas' process group.
    """

    def __init__(self, group: Any) -> None:
        self._group = group
        self.share = 1.0
        """This replica's part of the batch; those of all add up to 1."""
        self.has_failed = False
        """Whether a collective has failed: the group is of no more use."""

    def reduce(self, tensors: list[Tensor]) -> None:
        """See `Synchronization`."""
        if self.has_failed:
            return
        flat = torch.cat([tensor.reshape(-1) for tensor in tensors]).mul_(self.share)
        try:
            self._group.allreduce([flat]).wait()
        except RuntimeError as error:
            self.has_failed = True
            logger.debug("the replicas of the learner could not reduce: %s", error)
            return
        write_vector(tensors, flat)


class Gossip(Synchronization):
    """The mean of one's own weights and those of a peer, where the peer has sent any since the last step (GALA)."""

    def __init__(self) -> None:
        self.received: Vector | None = None
        """The peer's weights; None if there are no new ones."""

    def mix(self, shared: list[Tensor]) -> None:
        """See `Synchronization`."""
        if self.received is None:
            return
        theirs = torch.tensor(self.received).to(shared[0].device)
        own = torch.cat([tensor.reshape(-1) for tensor in shared])
        write_vector(shared, own.lerp_(theirs, 0.5))
        self.received = None


class Meeting(NamedTuple):
    """Where replicas meet to form a process group."""

    host: str
    port: int
    generation: int
    """Rises with each group that is formed: a replica that died may have left half of the last one."""


class MeetingPlace:
    """Listens at `host` alone, for as long as it is kept."""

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
            use_libuv=False,  # before torch 2.8 the libuv server cannot take over a socket
        )

    def next_meeting(self) -> Meeting:
        """For a new group."""
        self._generation += 1
        return Meeting(self._host, self._port, self._generation)


def join_group(
    meeting: Meeting, rank: int, size: int, device: torch.device, *, host: str, seconds: float
) -> Any:
    """The process group of `size` replicas; waits for all. CPUs reduce by gloo, GPUs, of which each replica has one, by NCCL.

    Args:
        host: This replica's own address, at which the others reach it.
        seconds: Longest wait for the others, here and in each collective.

    Raises:
        RuntimeError: They have not come.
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
    """Whose weights a replica takes in its `turn`-th step; None if it is alone.

    The directed exponential graph: at hops 1, 2, 4, ... around the ring of those that are present, one after the other, so
    that news reaches `n` replicas in log2(n) steps.
    """
    others = len(present) - 1
    if others < 1:
        return None
    hop = 1 << turn % others.bit_length()
    return present[(list(present).index(rank) - hop) % len(present)]


def spread(vectors: Sequence[Vector]) -> float:
    """How far replicas are from their mean: root mean square distance, in lengths of the mean."""
    mean = np.mean(vectors, axis=0)
    distances = [float(np.linalg.norm(vector - mean)) for vector in vectors]
    length = float(np.linalg.norm(mean))
    return float(np.sqrt(np.mean(np.square(distances)))) / max(length, 1e-12)


def to_vector(tensors: Sequence[Tensor]) -> Vector:
    """A copy of all as one row of numbers, on the CPU."""
    if not tensors:
        return np.empty(0, np.float32)
    flat = torch.cat([tensor.detach().reshape(-1) for tensor in tensors])
    return np.asarray(flat.cpu().numpy())


@torch.no_grad()
def write_vector(tensors: Sequence[Tensor], flat: Tensor) -> None:
    """Write such a row back to where it came from."""
    start = 0
    for tensor in tensors:
        tensor.copy_(flat[start : start + tensor.numel()].view(tensor.shape))
        start += tensor.numel()
