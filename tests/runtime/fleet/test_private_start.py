"""Starting Ray contacts no other host.

These tests cannot send anything themselves. Ray runs in a network namespace that has only loopback,
and an audit hook stops its Python processes before they look up or connect to another host.
"""

import json
import os
import re
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

pytestmark = pytest.mark.ray
ROOT = Path(__file__).parents[3]
# With its own process namespace, everything that the script starts ends with it.
UNSHARE = ["unshare", "--net", "--pid", "--mount-proc", "--kill-child"]
UNSHARE += [] if os.getuid() == 0 else ["--map-root-user"]
LOOPBACK = "ip link set lo up"

Audited = Callable[[str], tuple[str, list[str]]]


@pytest.fixture
def audited(tmp_path: Path) -> Iterator[Audited]:
    """Provides a function that runs a shell script and asserts that it contacts no other host.

    The function returns the output, and the commands of the Python processes that were audited.
    """
    try:
        subprocess.run([*UNSHARE, "sh", "-c", LOOPBACK], check=True, capture_output=True)
    except (OSError, subprocess.CalledProcessError) as error:
        pytest.skip(f"cannot create a network namespace with `unshare` and `ip`: {error}")
    log = tmp_path / "contacts.jsonl"
    # A proxy on this machine would hide the real destination from the hook.
    inherited = {
        name: text
        for name, text in os.environ.items()
        if not name.startswith("RAY_") and not name.lower().endswith("_proxy")
    }

    def run(script: str) -> tuple[str, list[str]]:
        done = subprocess.run(
            [*UNSHARE, "bash", "-ec", f"{LOOPBACK}\n{script}"],
            env=inherited
            | {
                "CONTACT_LOG": str(log),
                "HOME": str(tmp_path),
                "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}",
                "PYTHONPATH": f"{Path(__file__).with_name('audit')}:{ROOT}",
                "RAY_TMPDIR": ray_dir,
            },
            capture_output=True,
            text=True,
            timeout=300,
        )
        records = [json.loads(line) for line in log.read_text().splitlines()]
        assert [record for record in records if not record.get("is_guarded")] == []
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout, [record["process"] for record in records]

    with tempfile.TemporaryDirectory(dir="/tmp") as ray_dir:  # socket paths must be short
        yield run


LOCAL_FLEET = """python - <<'END'
import ray
from ray._private.accelerators import TPUAcceleratorManager
from muzero.config.runtime import RayRuntimeConfig
from muzero.runtime.fleet.cluster import Cluster

def fail(*_):
    raise AssertionError("Ray searched for TPUs or for a route to the internet")

TPUAcceleratorManager.get_current_node_num_accelerators = fail
ray._private.services.node_ip_address_from_perspective = fail
cluster = Cluster(RayRuntimeConfig(), "test", 200_000_000)
print("address", ray.get(ray.remote(lambda: ray.util.get_node_ip_address()).remote()))
cluster.close()
END"""


@pytest.mark.medium
def test_local_fleet_contacts_no_other_host(audited: Audited) -> None:
    output, processes = audited(LOCAL_FLEET)
    assert "address 127.0.0.1" in output
    for script in ("dashboard/agent.py", "monitor.py", "default_worker.py"):
        assert any(script in process for process in processes), processes
    assert not any("dashboard/dashboard.py" in process for process in processes)


@pytest.mark.medium
def test_head_started_as_documented_contacts_no_other_host(audited: Audited) -> None:
    manual = (ROOT / "docs" / "scaling.md").read_text()
    commands = re.search(r"# On the head:\n(.*?ray start --head.*?)\n", manual, re.DOTALL)[1]
    # The report is the last thing that the usage module attempts.
    output, processes = audited(
        "export RAY_AUTH_MODE=token RAY_AUTH_TOKEN=made-up RAY_LOGGER_LEVEL=debug\n"
        f"{commands.replace('10.0.0.1', '127.0.0.1')} --num-cpus=0 --object-store-memory=80000000\n"
        "for _ in $(seq 600); do\n"
        '  grep "report failed" "$RAY_TMPDIR"/ray/session_latest/logs/dashboard.log && break\n'
        "  sleep 0.1\n"
        "done"
    )
    assert "Invalid URL 'off'" in output
    assert any("dashboard/dashboard.py" in process for process in processes), processes
