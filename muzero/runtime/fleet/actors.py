"""The fleet's roles as Ray actors, thin shells around plain classes: here those that hold arrays.

Nothing here may import torch, which takes seconds and 200 MB in every process. Roles that compute
with it are in `search_actors.py`, `learner_actors.py` and `match_actors.py`.
"""

import os
import signal
from pathlib import Path
from typing import Any

import psutil
import ray

from muzero.config.schema import Config
from muzero.envs.base import EnvSpec
from muzero.replay.resizing import Arrays
from muzero.runtime.fleet.messages import ServerAddress
from muzero.runtime.fleet.shard import ReplayShard


class Actor:
    """What every role answers."""

    def ready(self) -> int:
        """Answers once the constructor is through, with the process id."""
        return os.getpid()

    def memory_bytes(self) -> int:
        """Resident memory; also the sign of life."""
        return int(psutil.Process().memory_info().rss)


class WeightStoreActor(Actor):
    """Keeps the newest weights in the object store, once per host that pulls them.

    Args:
        is_gated: Whether those who search get the weights that were accepted last, instead of the newest.
    """

    def __init__(self, is_gated: bool) -> None:
        signal.signal(signal.SIGINT, signal.SIG_IGN)
        self._is_gated = is_gated
        self._version: int | None = None
        self._reference: Any = None
        self._accepted: tuple[int, Any] | None = None
        self._target: tuple[int, Any] | None = None
        self._servers: list[ServerAddress] = []

    def publish(self, version: int, weights: Arrays) -> bool:
        """Keep weights as the newest; False if as new or newer ones are there."""
        if self._version is not None and version <= self._version:
            return False
        # Put by this process: an object goes with the process that put it, and a learner may come and go.
        self._reference, self._version = ray.put(weights), version
        return True

    def publish_target(self, version: int, weights: Arrays) -> None:
        """Stores the target network's weights, unless the stored ones are at least as new."""
        if self._target is None or version > self._target[0]:
            self._target = version, ray.put(weights)

    def pull_target(self, version: int | None) -> tuple[int, Any] | None:
        """Returns the version and reference of the target network, if newer than `version`."""
        if self._target is None or (version is not None and self._target[0] <= version):
            return None
        return self._target

    def accept(self, version: int, reference: list[Any]) -> None:
        """Hand out these weights from now on; the reference comes in a list, or Ray would pass what it stands for."""
        (weights,) = reference
        self._accepted = version, weights

    def newest(self) -> tuple[int, Arrays] | None:
        """Version and arrays of the newest weights, accepted or not; None before the first."""
        if self._version is None:
            return None
        return self._version, ray.get(self._reference)

    def pull(self, version: int | None) -> tuple[int, Any] | None:
        """Version and reference of the weights to search with, if newer than `version`."""
        found = self._accepted
        if not self._is_gated and self._version is not None:
            found = self._version, self._reference
        if found is None or (version is not None and found[0] <= version):
            return None
        return found

    def version(self) -> int | None:
        """Version of the newest weights."""
        return self._version

    def set_servers(self, servers: list[ServerAddress]) -> None:
        """Take down which inference servers there are."""
        self._servers = servers

    def servers(self) -> list[ServerAddress]:
        """The inference servers: for workers that wait for one."""
        return self._servers


class ShardActor(ReplayShard, Actor):
    """A replay shard."""

    def __init__(
        self,
        config: Config,
        spec: EnvSpec,
        index: int,
        num_shards: int,
        incarnation: int,
        log_folder: Path | None,
    ) -> None:
        signal.signal(signal.SIGINT, signal.SIG_IGN)  # the supervisor decides when to end
        super().__init__(config, spec, index, num_shards, incarnation, log_folder)
