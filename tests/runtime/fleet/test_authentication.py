"""Ray is started and joined with token authentication."""

import os
import subprocess
import sys
from collections.abc import Iterator, MutableMapping
from unittest.mock import patch

import pytest
import ray
from ray._raylet import AuthenticationTokenLoader

from muzero.config.runtime import RayRuntimeConfig
from muzero.runtime.fleet import authentication
from muzero.runtime.fleet.cluster import Cluster


@pytest.fixture
def environment(tmp_path) -> Iterator[MutableMapping[str, str]]:
    """Provides an environment without Ray's variables, and an empty home directory."""
    variables = {name: text for name, text in os.environ.items() if not name.startswith("RAY_")}
    with patch.dict(os.environ, variables | {"HOME": str(tmp_path)}, clear=True):
        yield os.environ
        authentication.restore_authentication()
    authentication.restore_authentication()  # Ray reads the original variables again


def test_local_cluster_gets_a_random_token(environment, caplog):
    environment["RAY_AUTH_TOKEN"] = ""
    authentication.configure_authentication(is_local=True)
    assert environment["RAY_AUTH_MODE"] == "token" and len(environment["RAY_AUTH_TOKEN"]) == 64
    assert not caplog.text


def test_cluster_is_joined_with_the_token_file(environment, tmp_path):
    (tmp_path / ".ray").mkdir()
    (tmp_path / ".ray" / "auth_token").write_text("made-up")
    authentication.configure_authentication(is_local=False)
    assert environment["RAY_AUTH_MODE"] == "token" and "RAY_AUTH_TOKEN" not in environment


@pytest.mark.parametrize(("is_local", "mode"), [(True, "disabled"), (False, "")])
def test_missing_authentication_is_warned_about(environment, caplog, is_local, mode):
    environment["RAY_AUTH_MODE"] = mode
    authentication.configure_authentication(is_local=is_local)
    assert environment["RAY_AUTH_MODE"] == mode and "without authentication" in caplog.text


def test_local_token_does_not_outlive_its_run(environment, tmp_path, monkeypatch):
    (tmp_path / ".ray").mkdir()
    (tmp_path / ".ray" / "auth_token").write_text("made-up")
    sent = []

    def init(**_) -> None:
        sent.append(str(AuthenticationTokenLoader.instance().get_token_for_http_header()))

    monkeypatch.setattr(ray, "init", init)
    for address in (None, "auto", None):
        Cluster(RayRuntimeConfig(address=address), "test", 0).close()
        assert not {"RAY_AUTH_TOKEN", "RAY_AUTH_MODE", "RAY_worker_niceness"} & environment.keys()
    assert ["made-up" in header for header in sent] == [False, True, False]
    assert len(set(sent)) == 3


SCRIPT = """
import os, subprocess, sys
import ray
from muzero.config.runtime import RayRuntimeConfig
from muzero.runtime.fleet.cluster import Cluster

cluster = Cluster(RayRuntimeConfig(), "test", 200_000_000)
try:
    address = ray.get_runtime_context().gcs_address
    client = ("from ray._raylet import GcsClient; "
 f"GcsClient(address={address!r}).get_all_node_info(timeout=10)")
    impatient = {"RAY_py_gcs_connect_timeout_s": "5", "RAY_gcs_server_request_timeout_seconds": "5"}
    for changes in ({}, {"RAY_AUTH_TOKEN": "wrong"}, {"RAY_AUTH_MODE": "disabled"}):
        done = subprocess.run([sys.executable, "-c", client], env=os.environ | impatient | changes)
        print("accepted" if done.returncode == 0 else "rejected")
finally:
    cluster.close()
"""


@pytest.mark.ray
@pytest.mark.slow
def test_local_cluster_rejects_clients_without_its_token(tmp_path):
    variables = {name: text for name, text in os.environ.items() if not name.startswith("RAY_")}
    done = subprocess.run(
        [sys.executable, "-c", SCRIPT],
        env=variables | {"HOME": str(tmp_path)},
        capture_output=True,
        text=True,
        timeout=300,
    )
    verdicts = [line for line in done.stdout.splitlines() if line in ("accepted", "rejected")]
    assert verdicts == ["accepted", "rejected", "rejected"], done.stderr
    assert not (tmp_path / ".ray" / "auth_token").exists()
