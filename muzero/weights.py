"""Versioned network weights, in memory (`WeightStore`) and in safetensors files (no pickle)."""

import json
import os
import threading
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np
import numpy.typing as npt
import torch
from safetensors import SafetensorError, safe_open
from safetensors.torch import save_file
from torch import Tensor

StateDict = dict[str, Tensor]
Arrays = dict[str, npt.NDArray[Any]]


def copy_state(state: Mapping[str, Tensor]) -> StateDict:
    """Return contiguous CPU copies that share no memory with `state`."""
    return {
        name: torch.empty(value.shape, dtype=value.dtype).copy_(value.detach())
        for name, value in state.items()
    }


def to_arrays(state: Mapping[str, Tensor]) -> Arrays:
    """Return CPU tensors as arrays that share their memory."""
    return {name: np.asarray(tensor.numpy()) for name, tensor in state.items()}


def to_tensors(arrays: Mapping[str, npt.NDArray[Any]]) -> StateDict:
    """Copy arrays into tensors. Memory from another process may be read-only and short-lived."""
    return {name: torch.tensor(array) for name, array in arrays.items()}


class WeightStore:
    """Thread-safe store that passes the latest weights from the learner to the actors.

    Example:
        >>> store.publish(step, learner.acting_weights())
        >>> if (newer := store.pull_if_newer(model.version)) is not None:
        ...     version, state = newer
        ...     model.load(state, version)
    """

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._version: int | None = None
        self._state: StateDict = {}

    @property
    def version(self) -> int | None:
        """Version of the latest weights; None before the first `publish`."""
        return self._version

    def publish(self, version: int, state: Mapping[str, Tensor]) -> bool:
        """Store a copy of `state`. Return False, storing nothing, if `version` is not newer."""
        copies = copy_state(state)  # outside the lock, so that readers never wait for the copy
        with self._lock:
            if self._version is not None and version <= self._version:
                return False
            self._version, self._state = version, copies
            return True

    def pull_if_newer(self, version: int | None) -> tuple[int, StateDict] | None:
        """Return the latest version and weights if they are newer than `version`, else None.

        If `version` is None, any stored weights are returned. The tensors are shared and must not
        be modified.
        """
        with self._lock:
            if self._version is None or (version is not None and self._version <= version):
                return None
            return self._version, self._state


@dataclass(frozen=True, slots=True, kw_only=True)
class Weights:
    """Contents of a weights file."""

    state: StateDict
    """Tensors by name, on the CPU."""
    version: int
    """Learner step at which the weights were saved."""
    config: dict[str, Any]
    """Saved network settings."""
    spec: dict[str, Any]
    """Saved fields of the `NetworkSpec`."""


def save_weights(
    path: Path | str,
    state: Mapping[str, Tensor],
    *,
    version: int,
    config: Mapping[str, Any],
    spec: Mapping[str, Any],
) -> None:
    """Atomically write weights, together with the settings needed to rebuild their network."""
    path = Path(path)
    metadata = {
        "version": str(version),
        "config": json.dumps(dict(config), sort_keys=True),
        "spec": json.dumps(dict(spec), sort_keys=True),
    }
    partial_path = path.with_name(path.name + ".partial")
    save_file(copy_state(state), partial_path, metadata)
    os.replace(partial_path, path)


def load_weights(path: Path | str) -> Weights:
    """Read a file written by `save_weights`.

    Raises:
        ValueError: If the file is damaged or has another format. The message names the file.
    """
    try:
        with safe_open(path, framework="pt", device="cpu") as file:
            metadata = file.metadata() or {}
            state = {name: file.get_tensor(name) for name in file.keys()}  # noqa: SIM118
        return Weights(
            state=state,
            version=int(metadata["version"]),
            config=json.loads(metadata["config"]),
            spec=json.loads(metadata["spec"]),
        )
    except (SafetensorError, KeyError, ValueError) as error:
        raise ValueError(
            f"{path} is not a file of weights written by save_weights: {error!r}"
        ) from error
