"""Resolves a run's name (a path, `latest`, `builtin:` or `hf://`) to its directory."""

import difflib
from pathlib import Path

from muzero.host.builtin_agents import DIRECTORY, PREFIX, builtin_agents
from muzero.storage import hub

LATEST = "latest"
_RUNS = Path("runs")
_LEVELS = ("*", "*/*", "*/*/*")
_CONFIG = "config.yaml"


def run_folder(run: str | Path) -> Path:
    """Returns the directory of a run, which need not exist.

    A directory of runs resolves to the most recently trained one, and `latest` to the most recent
    below `runs`. `builtin:<name>` is an agent included in the package, and `hf://<owner>/<name>`
    one on the Hugging Face Hub.

    Raises:
        ValueError: There is no run for `latest`, no such built-in agent, or the download failed.
    """
    if str(run).startswith(hub.PREFIX):
        return hub.fetch(str(run))
    name = str(run).removeprefix(PREFIX)
    if name == LATEST and not Path(name).exists():
        latest = _newest_below(_RUNS)
        if latest is None:
            raise ValueError(
                f"run={LATEST}: there is no run in {_RUNS.absolute()}; train one with "
                "muzero-train, or give a run directory"
            )
        return latest
    if name == str(run):
        return (
            Path(run) if (Path(run) / _CONFIG).is_file() else _newest_below(Path(run)) or Path(run)
        )
    known = builtin_agents()
    if name not in known:
        near = difflib.get_close_matches(name, known, n=1)
        hint = f"; did you mean {PREFIX}{near[0]}?" if near else ""
        raise ValueError(
            f"{run}: no such built-in agent; the package includes {', '.join(known)}{hint}"
        )
    return DIRECTORY / name


def saved_run(run: str | Path) -> Path:
    """Returns the directory of an existing run.

    Raises:
        ValueError: The run does not exist.
    """
    folder = run_folder(run)
    if not (folder / _CONFIG).is_file():
        raise ValueError(f"run={folder} is not a run directory: it has no {_CONFIG}")
    from muzero.config.downloaded import check_literal, is_downloaded  # `--help` needs no YAML

    if is_downloaded(folder):  # callers may read the file without `load_config`
        check_literal(folder / _CONFIG)
    return folder


def run_exists(name: str) -> bool:
    """Returns whether `name` resolves to an existing run."""
    try:
        return (run_folder(name) / _CONFIG).is_file()
    except ValueError:
        return False


def check_checkpoint(checkpoint: str, step: int | None) -> None:
    """Rejects an invalid `checkpoint`, or one that conflicts with `step`."""
    if checkpoint not in ("auto", "newest", "best"):
        raise ValueError(
            f"checkpoint={checkpoint!r} must be auto, newest or best; step=... selects one by its "
            "learner step"
        )
    if step is not None and checkpoint == "best":
        raise ValueError(f"step={step} and checkpoint=best name two checkpoints; give one")


def results_folder(run: str | Path) -> Path:
    """Returns the directory for a command's results on a run; never one inside the package."""
    name = str(run)
    if name.startswith(hub.PREFIX):
        return Path("runs", "hub", name.removeprefix(hub.PREFIX))
    folder = run_folder(run)
    return Path("runs", "builtin", folder.name) if name.startswith(PREFIX) else folder


def runs_below(folder: Path) -> list[Path]:
    """Returns the runs up to three levels below a directory, or the directory if it is a run."""
    if (folder / _CONFIG).is_file():
        return [folder]
    return sorted(file.parent for level in _LEVELS for file in folder.glob(f"{level}/{_CONFIG}"))


def _newest_below(folder: Path) -> Path | None:
    """Returns the most recently trained run below a directory, or None.

    Exported agents are considered only if there is no training run.
    """

    def trained(run: Path) -> tuple[bool, float]:
        metrics = run / "metrics.jsonl"
        is_run = metrics.is_file() or not (run / "checkpoints").is_dir()
        files = (run / _CONFIG, metrics)
        return is_run, max(file.stat().st_mtime for file in files if file.is_file())

    return max(runs_below(folder), key=trained, default=None)
