"""`muzero-export`: saves a trained agent as a small directory to keep, share and play against."""

import json
import shutil
from dataclasses import dataclass
from pathlib import Path

from muzero.cli.command import REQUIRED, check_checkpoint, run_command
from muzero.host.literal import command_line
from muzero.storage.runs import saved_run


@dataclass(kw_only=True, slots=True)
class ExportArguments:
    """Copy a run's agent to a new directory, without the data that only training needs."""

    run: str = REQUIRED
    """Run directory, or `latest`."""
    to: str = REQUIRED
    """Directory to create. It holds `config.yaml`, one checkpoint with the acting weights, and a
    model card, `README.md`. The other commands accept it as a run directory.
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
    """Writes the directory. The last output line is JSON with its size and weights checksum."""
    from muzero.checkpoint import CheckpointError, CheckpointManager
    from muzero.config.downloaded import MARKER, is_downloaded
    from muzero.config.store import CONFIG_FILE
    from muzero.host.durable import digest_of, replace_file
    from muzero.report.agent_card import (  # torch is too slow to import for `--help`
        CARD,
        make_card,
    )
    from muzero.runtime.players import acting_weights, open_checkpoint

    check_checkpoint(arguments.checkpoint, arguments.step)
    run_dir, folder = saved_run(arguments.run), Path(arguments.to)
    if folder.exists():
        raise ValueError(f"to={folder} already exists; choose a new directory")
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
