"""The Ray actors that only hold arrays: the weight store and the replay shards.

This module must not import torch, which costs seconds and 200 MB in every process. Actors that need
it are in `search_actors.py`, `learner_actors.py` and `match_actors.py`.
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
    """The methods that every actor of a fleet has."""

    def ready(self) -> int:
        """Returns the process id, which signals that the constructor has finished."""
        return os.getpid()

    def memory_bytes(self) -> int:
        """Returns the resident memory. This call also serves as the heartbeat."""
        return int(psutil.Process().memory_info().rss)


class WeightStoreActor(Actor):
    """Keeps the latest weights in Ray's object store, which sends them once to each host.

    Args:
        is_gated: Whether workers get the weights that gatekeeping accepted last, instead of the
            latest ones.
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
        """Stores the acting weights; returns False if the stored ones are at least as new."""
        if self._version is not None and version <= self._version:
            return False
        # An object dies with the process that put it, and the learner may be restarted.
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
        """Serves these weights from now on. The list keeps Ray from resolving the reference."""
        (weights,) = reference
        self._accepted = version, weights

    def newest(self) -> tuple[int, Arrays] | None:
        """Returns the latest version and weights, accepted or not; None before the first."""
        if self._version is None:
            return None
        return self._version, ray.get(self._reference)

    def pull(self, version: int | None) -> tuple[int, Any] | None:
        """Returns the version and reference of the acting weights, if newer than `version`."""
        found = self._accepted
        if not self._is_gated and self._version is not None:
            found = self._version, self._reference
        if found is None or (version is not None and found[0] <= version):
            return None
        return found

    def version(self) -> int | None:
        """Returns the version of the latest weights."""
        return self._version

    def set_servers(self, servers: list[ServerAddress]) -> None:
        """Records the running inference servers."""
        self._servers = servers

    def servers(self) -> list[ServerAddress]:
        """Returns the running inference servers, for workers that are waiting for one."""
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
        with_next_observation: bool,
    ) -> None:
        signal.signal(signal.SIGINT, signal.SIG_IGN)  # the supervisor decides when to stop
        super().__init__(
            config, spec, index, num_shards, incarnation, log_folder, with_next_observation
        )
