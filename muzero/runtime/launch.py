"""Creates the runtime that a config selects."""

from pathlib import Path

from muzero.checkpoint import Checkpoint
from muzero.config.schema import Config
from muzero.runtime.base import Runtime
from muzero.runtime.local import LocalRuntime

__all__ = ["Runtime", "make_runtime"]


def make_runtime(config: Config, run_dir: Path, checkpoint: Checkpoint | None = None) -> Runtime:
    """Returns the runtime for `runtime.kind`, ready to train. Ray is imported only if needed.

    Raises:
        ValueError: The checkpoint does not fit the config.
    """
    if config.runtime.kind == "local":
        return LocalRuntime(config, run_dir, checkpoint)
    from muzero.runtime.fleet.supervisor import FleetRuntime

    return FleetRuntime(config, run_dir, checkpoint)
