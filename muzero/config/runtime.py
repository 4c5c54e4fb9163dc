"""Settings of the runtimes: where and how the roles run."""

from dataclasses import dataclass

from muzero.config.limits import AT_LEAST_0, AT_LEAST_1, FRACTION, POSITIVE, limited, one_of


@dataclass(kw_only=True, slots=True)
class RuntimeConfig:
    """Where and how the roles run."""

    kind: str = "local"
    """`local`: this machine, on a deterministic schedule; `ray`: a fleet of processes, here or on a cluster."""
    device: str = "auto"
    """`cpu`, `cuda`, `cuda:1`; `auto` takes CUDA where there is one and says so."""
    learner_threads: int = limited(1, AT_LEAST_1)
    """CPU threads of torch in this process."""
    overlap: bool = False
    """Self-play runs in a second process beside the learner; a fixed schedule keeps the run deterministic. Evaluations go on in a third one."""
    minutes: float | None = limited(None, POSITIVE)
    """Train for so long instead of `learner.num_steps`; the schedules of the learner follow. Stops do not count, and the last evaluation comes on top."""
    checkpoint_interval: int = limited(1_000, AT_LEAST_1)
    """Learner steps between checkpoints."""
    checkpoints_kept: int = limited(3, AT_LEAST_1)
    """Newest checkpoints kept."""
    checkpoint_keep_interval: int = limited(0, AT_LEAST_0)
    """The first checkpoint of every so many learner steps is kept for ever; 0 keeps none."""
    log_interval: int = limited(100, AT_LEAST_1)
    """Learner steps between two rows of metrics."""
    memory_limit_gb: float | None = limited(None, POSITIVE)
    """A run whose replay and latents need more is refused at its start; null allows what the machine has free."""
    replica_timeout_seconds: float = limited(15.0, POSITIVE)
    """A learner replica that keeps the others waiting this long is replaced. In a fleet, at most a quarter of `watchdog_seconds` applies."""


@dataclass(kw_only=True, slots=True)
class RayRuntimeConfig(RuntimeConfig):
    """A fleet: self-play and reanalyze workers, replay shards and the learner as Ray actors."""

    kind: str = "ray"
    address: str | None = None
    """Cluster to join, `auto` or `host:port`; null starts Ray on this machine, for this run alone."""
    num_workers: str = "auto"
    """Search workers; `auto` takes one per core that the learner leaves free, on every node."""
    gpus_per_worker: float = limited(0.0, FRACTION)
    """Fraction of a GPU for each search worker, for self-play and reanalyze; 0 searches on CPUs.
    Workers use the GPUs that the learner leaves free, and share the learner's if those are too few."""
    max_workers: int = limited(0, AT_LEAST_0)
    """On a cluster with Ray's autoscaler: nodes are asked for while more workers are needed, up to so many workers; 0 asks for none."""
    num_replay_shards: int = limited(1, AT_LEAST_1)
    """Processes that share the replay; a shard takes some 100 MB of new positions a second."""
    inference: str = one_of("local", "central", default="local")
    """Who evaluates the network for the search: every worker itself (`local`), or servers for all of them (`central`)."""
    num_inference_servers: int = limited(1, AT_LEAST_1)
    """Servers of central inference."""
    on_lost_server: str = one_of("local", "wait", default="local")
    """What workers do when their server dies: evaluate the network themselves until it is back (`local`), or `wait`."""
    lease_seconds: float = limited(0.5, POSITIVE)
    """Length of a lease: a worker plays or reanalyzes so long with one set of weights before it reports."""
    publish_seconds: float = limited(0.5, AT_LEAST_0)
    """Shortest time between two publications of the weights."""
    prefetch: int = limited(4, AT_LEAST_1)
    """Batches held ready for the learner, at least; the controller may ask for more."""
    controller_seconds: float = limited(10.0, POSITIVE)
    """Time between two decisions of the controller."""
    heartbeat_seconds: float = limited(2.0, POSITIVE)
    """Time between two questions to every role whether it lives."""
    deadline_seconds: float = limited(120.0, POSITIVE)
    """A role that has not answered after so long is replaced."""
    max_failures: int = limited(5, AT_LEAST_1)
    """A role that fails so often within ten minutes ends the run."""
    watchdog_seconds: float = limited(60.0, POSITIVE)
    """A run in which nothing moves for so long is ended, with the reason."""
    log_inserts: bool = True
    """Write inserted segments to the run folder as well, so that a replay shard that dies loses nothing."""


def replica_timeout(runtime: RuntimeConfig) -> float:
    """Returns the longest single wait for a learner replica, in seconds.

    One learner step can include three such waits, which must end before a fleet's watchdog fires.
    """
    if isinstance(runtime, RayRuntimeConfig):
        return min(runtime.replica_timeout_seconds, runtime.watchdog_seconds / 4)
    return runtime.replica_timeout_seconds
