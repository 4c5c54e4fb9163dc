"""Keeps a Ray instance that this process starts from contacting other hosts."""

import os
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from unittest.mock import patch

from ray._private import ray_constants
from ray._private.node import Node

NO_TPUS = {"TPU": 0}
"""Resources for a new node. If Ray detects TPUs, it asks Google's metadata server about them."""


@contextmanager
def without_api_server() -> Iterator[None]:
    """Starts heads without Ray's API server, which a fleet does not use.

    Even with the dashboard and usage statistics off, that process asks three cloud metadata
    addresses which provider it runs on. Ray has no option to leave it out.
    """
    with patch.object(Node, "start_api_server", lambda *_, **__: None):
        yield


@contextmanager
def on_loopback() -> Iterator[None]:
    """Gives new nodes the loopback address, as Ray does by default on macOS.

    On Linux, Ray would look up the route to a public DNS server and use that interface.
    """
    with (
        patch.object(ray_constants, "ENABLE_RAY_CLUSTER", False),
        environment({ray_constants.ENABLE_RAY_CLUSTERS_ENV_VAR: "0"}),  # for Ray's processes
    ):
        yield


@contextmanager
def environment(variables: Mapping[str, str]) -> Iterator[None]:
    """Sets environment variables, and restores only those afterwards."""
    before = {name: os.environ.get(name) for name in variables}
    os.environ.update(variables)
    try:
        yield
    finally:
        for name, value in before.items():
            if value is None:
                os.environ.pop(name, None)
            else:
                os.environ[name] = value
