"""Helpers for small local runs."""

import time
from collections.abc import Callable
from pathlib import Path

from muzero.checkpoint import CheckpointManager
from muzero.config.compose import compose
from muzero.config.schema import Config
from muzero.config.store import save_config
from muzero.runtime.assembly.components import Builder
from muzero.runtime.local import LocalRuntime
from muzero.runtime.players import open_checkpoint

SMOKE = ("debug=smoke", "runtime.overlap=false", "logger.progress=none", "logger.tensorboard=false")


def make_run(run_dir: Path, *settings: str) -> LocalRuntime:
    """Returns a smoke run (tic-tac-toe by default), resumed if `run_dir` has a checkpoint."""
    recipe = [each for each in settings if each.startswith(("experiment=", "env="))]
    others = [each for each in settings if each not in recipe]
    config = compose([*(recipe or ["experiment=tictactoe"]), *SMOKE, *others], run_dir=str(run_dir))
    run_dir.mkdir(parents=True, exist_ok=True)
    resumes = any(run_dir.glob("checkpoints/step_*"))
    return LocalRuntime(config, run_dir, open_checkpoint(run_dir) if resumes else None)


def save_untrained(config: Config, run_dir: Path) -> None:
    """Writes a run whose only checkpoint has the initial weights."""
    save_config(config, run_dir)
    with CheckpointManager(run_dir / "checkpoints") as manager:
        manager.save(1, {"acting": dict(Builder.of(config).network().state_dict())})


def until(condition: Callable[[], bool], seconds: float = 20.0) -> None:
    """Waits until another thread or process makes `condition` true."""
    deadline = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < deadline, "timed out"
        time.sleep(0.005)
