"""Which folder a run is: a path, the newest below a path, or an agent that comes with the package."""

import difflib
from pathlib import Path

from muzero.host.builtin_agents import DIRECTORY, PREFIX, builtin_agents
from muzero.storage import hub

LATEST = "latest"
_RUNS = Path("runs")
_LEVELS = ("*", "*/*", "*/*/*")
_CONFIG = "config.yaml"


def run_folder(run: str | Path) -> Path:
    """The folder of a run, whether or not it is there.

    A folder of runs stands for the one of them that was trained last, `latest` for that of all below `runs`; `builtin:<name>` is an agent
    that comes with the package, `hf://<owner>/<name>` one of Hugging Face's hub.

    Raises:
        ValueError: If there is no run to be the latest, or no such agent comes with the package or can be had from the hub.
    """
    if str(run).startswith(hub.PREFIX):
        return hub.fetch(str(run))
    name = str(run).removeprefix(PREFIX)
    if name == LATEST and not Path(name).exists():
        latest = _newest_below(_RUNS)
        if latest is None:
            raise ValueError(
                f"run={LATEST}: there is no run in {_RUNS.absolute()}; train one by muzero-train, or name a folder"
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
            f"{run}: no such agent comes with the package, which has {', '.join(known)}{hint}"
        )
    return DIRECTORY / name


def saved_run(run: str | Path) -> Path:
    """The folder of a run that is there.

    Raises:
        ValueError: If it is not.
    """
    folder = run_folder(run)
    if not (folder / _CONFIG).is_file():
        raise ValueError(f"run={folder} is no run folder: it has no {_CONFIG}")
    from muzero.config.downloaded import check_literal, is_downloaded  # `--help` needs no YAML

    if is_downloaded(folder):  # callers may read the file without `load_config`
        check_literal(folder / _CONFIG)
    return folder


def run_exists(name: str) -> bool:
    """Whether this names a run that is there."""
    try:
        return (run_folder(name) / _CONFIG).is_file()
    except ValueError:
        return False


def results_folder(run: str | Path) -> Path:
    """Where commands write what they find out about a run: its own folder, never the package's."""
    name = str(run)
    if name.startswith(hub.PREFIX):
        return Path("runs", "hub", name.removeprefix(hub.PREFIX))
    folder = run_folder(run)
    return Path("runs", "builtin", folder.name) if name.startswith(PREFIX) else folder


def runs_below(folder: Path) -> list[Path]:
    """All runs in a folder, in those that it holds, and in theirs; of a run itself that alone, as what lies in it is its own."""
    if (folder / _CONFIG).is_file():
        return [folder]
    return sorted(file.parent for level in _LEVELS for file in folder.glob(f"{level}/{_CONFIG}"))


def _newest_below(folder: Path) -> Path | None:
    """The run below a folder that was trained last; None if there is none. Agents that muzero-export wrote come behind all runs."""

    def trained(run: Path) -> tuple[bool, float]:
        metrics = run / "metrics.jsonl"
        is_run = metrics.is_file() or not (run / "checkpoints").is_dir()
        files = (run / _CONFIG, metrics)
        return is_run, max(file.stat().st_mtime for file in files if file.is_file())

    return max(runs_below(folder), key=trained, default=None)
