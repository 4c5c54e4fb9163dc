"""Writes a run's agent to a new directory: as a small run to share, or as ONNX models."""

import shutil
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from muzero.checkpoint import CheckpointError, CheckpointManager
from muzero.config.downloaded import MARKER, is_downloaded
from muzero.config.dynamics import use_dynamics
from muzero.config.store import CONFIG_FILE, load_config, save_changes
from muzero.host.durable import replace_file
from muzero.report.agent_card import CARD, make_card
from muzero.runtime.assembly.components import Builder
from muzero.runtime.players import (
    acting_weights,
    dynamics_of,
    follow_checkpoint,
    load_config_for_inference,
    open_checkpoint,
    selects_best,
)
from muzero.storage.exported import record_step
from muzero.storage.runs import check_checkpoint, results_folder, saved_run


@dataclass(frozen=True, slots=True)
class Export:
    """An exported agent."""

    folder: Path
    """The directory that was written."""
    learner_step: int
    """Learner step of the weights."""
    source: Path
    """The run directory that they come from."""


def export_agent(
    run_dir: str | Path,
    to: str | Path | None = None,
    *,
    format: str = "agent",
    checkpoint: str = "auto",
    step: int | None = None,
    licence: str = "apache-2.0",
    overrides: Sequence[str] = (),
) -> Export:
    """Exports the agent of a run, as `muzero-export` does.

    Unlike the command, this finds networks and environments that a notebook defines.

    Example:
        >>> export_agent("latest", "agents/mine", checkpoint="best")
        >>> export_agent(run.folder, format="onnx").folder

    Args:
        run_dir: A run directory, `latest`, or a built-in agent such as `builtin:connect_four`.
        to: Directory to create. ONNX models go to `onnx/` in the run directory by default.
        format: `agent` (config, acting weights and a model card) or `onnx` (extra `onnx`).
        checkpoint: `newest`, `best` (by the evaluations during training), or `auto`: the newest,
            unless the best outplayed it at the end of training.
        step: Learner step of the checkpoint, instead of `checkpoint`.
        licence: Licence to state in the model card, as a Hugging Face Hub identifier.
        overrides: For `onnx`: settings of `env`, such as those of a table with more rows.

    Raises:
        ValueError: An argument is invalid, `to` exists, or the agent cannot be exported. Nothing
            has been written then.
    """
    check_checkpoint(checkpoint, step)
    if format not in ("agent", "onnx"):
        raise ValueError(f"format={format!r} must be agent or onnx")
    if format == "agent" and to is None:
        raise ValueError("to has no value; give one with to=... (Directory to create)")
    if other := [each for each in overrides if format != "onnx" or not each.startswith("env.")]:
        raise ValueError(
            f"{other[0]} cannot be changed: an export takes only env.* with format=onnx"
        )
    source = saved_run(run_dir)
    saved = open_checkpoint(source, step, best=selects_best(source, checkpoint, step))
    folder = Path(to or results_folder(run_dir) / "onnx" / f"step_{saved.step:08d}")
    if folder.exists():
        raise ValueError(f"to={folder} already exists; choose a new directory")
    if format == "onnx":
        from muzero.deploy.onnx import onnx_files

        config = load_config_for_inference(source, [*overrides, "runtime.device=cpu"])
        follow_checkpoint(config, saved)
        builder = Builder.of(config)
        files = onnx_files(builder, *acting_weights(saved, builder))
        with _new_folder(folder):
            for name, content in files.items():
                replace_file(folder / name, content)
        return Export(folder, saved.step, source)
    weights, card = acting_weights(saved)[0], make_card(source, saved.step, licence=licence)
    with _new_folder(folder):
        with CheckpointManager(folder / "checkpoints") as manager:
            manager.save(saved.step, {"acting": dict(weights)})
        record_step(folder, saved.step)
        replace_file(folder / CARD, card.encode("utf-8"))
        if is_downloaded(source):  # its config is copied, and must stay restricted
            (folder / MARKER).touch()
        # Written last, because it makes the directory a run. Its header says how to retrain the
        # agent.
        replace_file(folder / CONFIG_FILE, (source / CONFIG_FILE).read_bytes())
        config = load_config(source)
        follow_checkpoint(config, saved, trains=True)  # the run may have switched or grown since
        if config.search.switches_dynamics:
            use_dynamics(config.search, dynamics_of(saved) or config.search.dynamics)
        save_changes(config, folder, saved.step)
        acting_weights(open_checkpoint(folder))  # compares the written files with their digests
    return Export(folder, saved.step, source)


@contextmanager
def _new_folder(folder: Path) -> Iterator[None]:
    """Creates a directory, and removes it after an error, since a retry would be rejected."""
    folder.mkdir(parents=True)
    try:
        yield
    except BaseException as error:
        shutil.rmtree(folder, ignore_errors=True)
        if isinstance(error, CheckpointError):
            raise ValueError(str(error)) from error
        raise
