"""`muzero-export`: saves a trained agent as a small directory to keep, share and play against."""

import json
import shutil
from dataclasses import dataclass
from pathlib import Path

from muzero.cli.command import REQUIRED, check_checkpoint, run_command
from muzero.host.literal import command_line
from muzero.storage.runs import results_folder, saved_run


@dataclass(kw_only=True, slots=True)
class ExportArguments:
    """Copy a run's agent to a new directory, without the data that only training needs."""

    run: str = REQUIRED
    """Run directory, or `latest`."""
    to: str | None = None
    """Directory to create; required unless `format=onnx`, which by default writes to `onnx/` in the
    run directory.
    """
    format: str = "agent"
    """`agent`: the config, the acting weights and a model card, which the other commands accept as
    a run. `onnx`: models that run without PyTorch, and their description (extra `onnx`).
    """
    licence: str = "apache-2.0"
    """Licence to state in the model card, as a Hugging Face Hub identifier."""
    checkpoint: str = "newest"
    """`newest`, or `best`: the checkpoint with the best evaluation during training."""
    step: int | None = None
    """Learner step of the checkpoint; null uses `checkpoint`."""


def main() -> None:
    """Entry point of the command."""
    run_command(export, ExportArguments, program="muzero-export", overrides=False)


def export(arguments: ExportArguments, overrides: list[str]) -> None:
    """Writes the directory. The last output line is JSON with its path and size."""
    check_checkpoint(arguments.checkpoint, arguments.step)
    if arguments.format == "onnx":
        _export_onnx(arguments)
    elif arguments.format != "agent":
        raise ValueError(f"format={arguments.format!r} must be agent or onnx")
    elif arguments.to is None:
        raise ValueError("to has no value; give one with to=... (Directory to create)")
    else:
        _export_agent(arguments, Path(arguments.to))


def _check_new(folder: Path) -> None:
    if folder.exists():
        raise ValueError(f"to={folder} already exists; choose a new directory")


def _export_onnx(arguments: ExportArguments) -> None:
    from muzero.config.store import load_config
    from muzero.deploy.onnx import DESCRIPTION, onnx_files
    from muzero.host.durable import replace_file
    from muzero.runtime.build.components import Builder
    from muzero.runtime.players import acting_weights, open_checkpoint

    run_dir = saved_run(arguments.run)
    builder = Builder.of(load_config(run_dir, ["runtime.device=cpu"]))
    checkpoint = open_checkpoint(run_dir, arguments.step, best=arguments.checkpoint == "best")
    weights, step = acting_weights(checkpoint, builder)
    folder = Path(arguments.to or results_folder(arguments.run) / "onnx" / f"step_{step:08d}")
    _check_new(folder)
    files = onnx_files(builder, weights, step)
    folder.mkdir(parents=True)
    try:
        for name, content in files.items():
            replace_file(folder / name, content)
    except BaseException:
        shutil.rmtree(folder, ignore_errors=True)  # otherwise a retry would be rejected
        raise
    print(f"wrote {folder}: the ONNX models of learner step {step}, described in {DESCRIPTION}")
    if builder.config.search.dynamics == "rules":
        print(
            "This agent searches with the game's rules (search.dynamics=rules). To play as it "
            "does, apply initial_inference to the positions of your own simulator."
        )
    final = {"run": str(run_dir), "folder": str(folder), "learner_step": step}
    print(json.dumps(final | {"bytes": sum(map(len, files.values()))}))


def _export_agent(arguments: ExportArguments, folder: Path) -> None:
    from muzero.checkpoint import CheckpointError, CheckpointManager
    from muzero.config.downloaded import MARKER, is_downloaded
    from muzero.config.store import CONFIG_FILE
    from muzero.host.durable import digest_of, replace_file
    from muzero.report.agent_card import (  # torch is too slow to import for `--help`
        CARD,
        make_card,
    )
    from muzero.runtime.players import acting_weights, open_checkpoint

    run_dir = saved_run(arguments.run)
    _check_new(folder)
    best = arguments.step is None and arguments.checkpoint == "best"
    weights, step = acting_weights(open_checkpoint(run_dir, arguments.step, best=best))
    card = make_card(run_dir, step, licence=arguments.licence)
    folder.mkdir(parents=True)
    try:
        with CheckpointManager(folder / "checkpoints") as manager:
            path = manager.save(step, {"acting": dict(weights)})
        replace_file(folder / CARD, card.encode("utf-8"))
        if is_downloaded(run_dir):  # its config is copied, and must stay restricted
            (folder / MARKER).touch()
        # Written last, because it makes the directory a run. Its header says how to retrain the
        # agent.
        replace_file(folder / CONFIG_FILE, (run_dir / CONFIG_FILE).read_bytes())
    except BaseException as error:
        shutil.rmtree(folder, ignore_errors=True)  # otherwise a retry would be rejected
        if isinstance(error, CheckpointError):
            raise ValueError(str(error)) from error
        raise
    file = path / "acting.safetensors"
    print(f"wrote {folder}: the agent of learner step {step}")
    print(f"its card:  {folder / CARD}, which names the licence {arguments.licence}")
    print("evaluate: ", command_line("muzero-evaluate", run=folder))
    final = {
        "run": str(run_dir),
        "folder": str(folder),
        "learner_step": step,
        "bytes": sum(each.stat().st_size for each in folder.rglob("*") if each.is_file()),
        "weights_sha256": digest_of(file).sha256,
    }
    print(json.dumps(final))
