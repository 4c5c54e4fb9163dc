"""Starts the process of a job, on this machine or on a worker of a Ray cluster."""

import os
import subprocess
import sys
import uuid
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from pathlib import Path

Launch = Callable[[list[str], dict[str, str], str], bool]
"""Runs Python with these arguments, further variables and log file. Returns whether it worked."""
_STORE_BYTES = 100_000_000
"""Jobs write their results to files, so the object store stays empty."""


def launch_here(arguments: list[str], variables: dict[str, str], log: str) -> bool:
    """Runs a job as a child of this process."""
    with open(log, "w") as output:
        done = subprocess.run(
            [sys.executable, *arguments],
            env=os.environ | variables,
            stdout=output,
            stderr=subprocess.STDOUT,
            check=False,
        )
    return done.returncode == 0


@contextmanager
def on_ray(address: str | None) -> Iterator[tuple[Launch, int]]:
    """Yields a `Launch` that gives each job a GPU if there are any, or else a core.

    The number of jobs that fit at once comes with it. All nodes need the checkout and the directory
    of the results at the same paths.

    Args:
        address: Of the cluster; None starts a private one on this machine.
    """
    import ray

    from muzero.config.runtime import RayRuntimeConfig
    from muzero.runtime.fleet.cluster import Cluster

    ray.cloudpickle.register_pickle_by_value(sys.modules[__name__])  # workers cannot import it
    config = RayRuntimeConfig(address=address)
    with closing(Cluster(config, f"suite-{uuid.uuid4().hex[:12]}", _STORE_BYTES)) as cluster:
        num_gpus = int(cluster.num_gpus)
        remote = ray.remote(num_cpus=1, num_gpus=min(num_gpus, 1))(_launch_on_worker)

        def launch(arguments: list[str], variables: dict[str, str], log: str) -> bool:
            Path(log).touch()
            return bool(ray.get(remote.remote(arguments, variables, log)))

        yield launch, num_gpus or max(int(cluster.num_cpus), 1)


def _launch_on_worker(arguments: list[str], variables: dict[str, str], log: str) -> bool:
    if not Path(log).exists():
        raise FileNotFoundError(f"a worker does not see {log}; put --to on a shared file system")
    return launch_here(arguments, variables, log)
