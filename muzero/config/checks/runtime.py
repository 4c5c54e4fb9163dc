"""Validation of the `runtime` section."""

import re
from collections.abc import Iterator

from muzero.config.checks.problem import Problem
from muzero.config.limits import Range
from muzero.config.runtime import RayRuntimeConfig
from muzero.config.schema import Config

_DEVICE = re.compile(r"auto|cpu|cuda(:\d+)?")
_ADDRESS = re.compile(r"[^\s/:]+:\d+")


def runtime_problems(config: Config) -> Iterator[Problem]:
    """Yields each problem with the runtime settings."""
    device = config.runtime.device
    if not _DEVICE.fullmatch(device):
        yield Problem(
            "runtime.device", f"is {device!r}", "it must be auto, cpu, cuda or cuda:<number>"
        )
    if config.learner.warmup_steps > config.learner.num_steps:
        yield Problem(
            "learner.warmup_steps",
            f"is {config.learner.warmup_steps}",
            f"it must be at most learner.num_steps, {config.learner.num_steps}",
            limits={"learner.num_steps": Range(config.learner.warmup_steps)},
        )
    replicas, batch_size = config.learner.replicas, config.learner.batch_size
    if config.learner.sync == "allreduce" and replicas > max(1, batch_size):
        yield Problem(
            "learner.replicas",
            f"is {replicas}, which cannot split batches of learner.batch_size={batch_size}",
            "lower the number of replicas or raise the batch size",
            limits={"learner.batch_size": Range(replicas)},
        )
    if isinstance(config.runtime, RayRuntimeConfig):
        yield from _fleet(config, config.runtime)


def _fleet(config: Config, runtime: RayRuntimeConfig) -> Iterator[Problem]:
    """Yields the problems that are specific to the Ray runtime."""
    workers = runtime.num_workers
    if workers != "auto" and not (workers.isdecimal() and int(workers) >= 1):
        yield Problem(
            "runtime.num_workers", f"is {workers!r}", "it must be auto, or a number of at least 1"
        )
    address = runtime.address
    if address is not None and address != "auto" and not _ADDRESS.fullmatch(address):
        yield Problem(
            "runtime.address",
            f"is {address!r}",
            "it must be auto, the host:port of a running cluster, or null to start Ray on this "
            "machine",
        )
    if runtime.max_workers > 0 and (address is None or workers != "auto"):
        reason = (
            "runtime.address is null" if address is None else f"runtime.num_workers is {workers}"
        )
        yield Problem(
            "runtime.max_workers",
            f"is {runtime.max_workers}, which requests nodes from Ray's autoscaler, but {reason}",
            "name a cluster with runtime.address and keep runtime.num_workers=auto, or leave "
            "runtime.max_workers at 0",
        )
    for name, seconds in (
        ("deadline_seconds", runtime.deadline_seconds),
        ("watchdog_seconds", runtime.watchdog_seconds),
    ):
        if seconds < 4 * runtime.lease_seconds:
            yield Problem(
                f"runtime.{name}",
                f"is {seconds:g}, but a worker holds two leases of "
                f"runtime.lease_seconds={runtime.lease_seconds:g}, which may overrun",
                f"set it to at least {4 * runtime.lease_seconds:g}, or shorten the leases",
            )
    if runtime.inference == "central":
        for name, value, plain in (
            ("search.dynamics", config.search.dynamics, "learned"),
            ("search.pipelined", config.search.pipelined, False),
            ("selfplay.reuse_subtree", config.selfplay.reuse_subtree, False),
        ):
            if value != plain:
                yield Problem(
                    name,
                    f"is {value}, which is not supported with runtime.inference='central', "
                    "because latent states stay on the server",
                    f"set it to {plain}, or runtime.inference to local",
                    others=("runtime.inference",),
                )
        if config.selfplay.num_games < 2:
            yield Problem(
                "selfplay.num_games",
                f"is {config.selfplay.num_games}",
                "with runtime.inference='central', half of a worker's environments step while "
                "the other half waits for the server, so it must be at least 2",
                others=("runtime.inference",),
            )
