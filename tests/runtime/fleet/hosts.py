"""Test hosts: network namespaces on a private bridge, with no route to anything else."""

import os
import secrets
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
from contextlib import suppress
from pathlib import Path

import psutil

RAY = str(Path(sys.executable).with_name("ray"))
HEAD, HEAD_ADDRESS = 1, "10.77.0.1:6379"


def _ip(*arguments: str) -> str:
    return subprocess.run(["ip", *arguments], capture_output=True, text=True, check=True).stdout


class Hosts:
    """A Ray cluster with token authentication. Hosts are numbered, and host 1 is the head.

    The other hosts have their own host name, shared memory and Ray directory, and cannot see
    `private`.

    Raises:
        OSError: Network namespaces are not available.
    """

    def __init__(self, private: Path) -> None:
        if not (shutil.which("ip") and shutil.which("unshare")):
            raise OSError("`ip` (iproute2) and `unshare` (util-linux) are needed")
        self._private, self._prefix = private, f"mz{secrets.token_hex(3)}"
        self._namespaces: list[str] = []
        self._ray_dir = tempfile.mkdtemp(prefix="mz", dir="/tmp")  # socket paths must be short
        home = private.with_name(f"{private.name}-home")
        home.mkdir()
        (home / "ray_bootstrap_config.yaml").touch()  # see "Outside contact" in docs/scaling.md
        self.environment = {
            name: value for name, value in os.environ.items() if not name.startswith("RAY_")
        } | {
            "RAY_AUTH_MODE": "token",
            "RAY_AUTH_TOKEN": secrets.token_hex(32),
            "HOME": str(home),
            "RAY_USAGE_STATS_ENABLED": "0",
            "RAY_USAGE_STATS_REPORT_URL": "off",
            "RAY_worker_niceness": "0",  # other jobs on the test machine would starve the workers
            "OMP_NUM_THREADS": "1",
        }
        try:
            self._switch = self._add_namespace(0)
            _ip("-n", self._switch, "link", "add", "br0", "type", "bridge")
            _ip("-n", self._switch, "link", "set", "br0", "up")
        except subprocess.CalledProcessError as error:
            self.close()
            raise OSError(f"`{shlex.join(error.cmd)}` failed: {error.stderr.strip()}") from error

    def command(self, host: int, *arguments: str) -> list[str]:
        """Returns a command line that runs `arguments` in the network of `host`."""
        return ["ip", "netns", "exec", self._name(host), *arguments]

    def start(self, host: int) -> None:
        """Starts Ray with one core on `host`, which is created on first use."""
        if self._name(host) not in self._namespaces:
            self._create(host)
        ray = [RAY, "start", f"--node-ip-address=10.77.0.{host}", "--num-cpus=1", "--num-gpus=0"]
        ray += ["--object-store-memory=200000000", "--disable-usage-stats"]
        if host == HEAD:
            ray += ["--head", "--include-dashboard=false", f"--temp-dir={self._ray_dir}"]
        else:
            hidden = ("/dev/shm", self._ray_dir, str(self._private))
            steps = [f"hostname host{host}"]
            steps += [f"mount -t tmpfs none {shlex.quote(path)}" for path in hidden]
            steps += [f"exec {shlex.join([*ray, f'--address={HEAD_ADDRESS}'])}"]
            ray = ["unshare", "--uts", "--mount", "sh", "-ec", "; ".join(steps)]
        # Ray gives a node a fixed 30 s to start, which a busy test machine can miss.
        for _ in range(3):
            if (error := self._run(host, ray)) is None:
                return
            self.kill(host)
        raise AssertionError(f"Ray did not start on host {host}:\n{error}")

    def _run(self, host: int, arguments: list[str]) -> str | None:
        """Runs a command on `host`, and returns its output if it fails."""
        # Ray's daemons inherit the output, so a pipe would never be closed.
        with tempfile.TemporaryFile("w+") as log:
            finished = subprocess.run(
                self.command(host, *arguments),
                env=self.environment,
                cwd="/",
                stdout=log,
                stderr=log,
                start_new_session=True,
                timeout=300,
                check=False,
            )
            log.seek(0)
            return log.read() if finished.returncode else None

    def set_connected(self, host: int, is_connected: bool) -> None:
        """Connects or partitions a host. Its own link stays up, and its packets just vanish."""
        master = ("master", "br0") if is_connected else ("nomaster",)
        _ip("-n", self._switch, "link", "set", f"port{host}", *master)

    def runs_ray(self, host: int) -> bool:
        """Returns whether the raylet of `host` is alive."""
        for pid in self._pids(self._name(host)):
            with suppress(psutil.NoSuchProcess):
                if psutil.Process(pid).name() == "raylet":
                    return True
        return False

    def kill(self, host: int) -> None:
        """Kills all processes of `host`."""
        self._kill(self._name(host))

    def close(self) -> None:
        """Removes the hosts with all their processes."""
        for namespace in self._namespaces:
            self._kill(namespace)
            _ip("netns", "delete", namespace)
        shutil.rmtree(self._ray_dir, ignore_errors=True)

    def _name(self, host: int) -> str:
        return f"{self._prefix}-{host}"

    def _add_namespace(self, host: int) -> str:
        _ip("netns", "add", self._name(host))
        self._namespaces.append(self._name(host))
        return self._name(host)

    def _create(self, host: int) -> None:
        name, port = self._add_namespace(host), f"port{host}"
        _ip("-n", name, "link", "add", "eth0", "type", "veth", "peer", port, "netns", self._switch)
        _ip("-n", name, "address", "add", f"10.77.0.{host}/24", "dev", "eth0")
        for namespace, link in ((name, "lo"), (name, "eth0"), (self._switch, port)):
            _ip("-n", namespace, "link", "set", link, "up")
        self.set_connected(host, True)

    def _pids(self, namespace: str) -> list[int]:
        return [int(pid) for pid in _ip("netns", "pids", namespace).split()]

    def _kill(self, namespace: str) -> None:
        while pids := self._pids(namespace):  # a process may have forked meanwhile
            for pid in pids:
                with suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGKILL)
