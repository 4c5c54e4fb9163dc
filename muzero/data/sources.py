"""Resolves `data.paths` to the files, Minari datasets and runs that they name."""

import glob
import os
import re
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Literal, NamedTuple

from muzero.config.store import CONFIG_FILE
from muzero.data.compression import content_suffix
from muzero.data.text import read_chunks
from muzero.storage.runs import LATEST, run_folder

Format = Literal["sgf", "pgn", "moves", "minari", "run"]

_SUFFIXES: dict[str, Format] = {
    ".sgf": "sgf",
    ".sgfs": "sgf",
    ".pgn": "pgn",
    ".txt": "moves",
    ".moves": "moves",
}
_ARCHIVES = (".zip", ".tar", ".tgz", ".7z", ".rar")
_MINARI_METADATA = "metadata.json"
_SGF_START = re.compile(rb"\(\s*;\s*[A-Za-z]+\s*\[")
_PGN_TAG = re.compile(rb'^(?:\xef\xbb\xbf)?[ \t]*\[\s*[A-Za-z]\w*\s*".*"\s*\]', re.MULTILINE)
_DESCRIPTIONS = ("readme", "license", "licence")


class Source(NamedTuple):
    """One file, dataset or run."""

    format: Format
    path: Path


def absolute_paths(entries: Sequence[str]) -> list[str]:
    """Returns the existing paths or absolute patterns that the entries of `data.paths` stand for.

    Raises:
        ValueError: An entry names nothing.
    """
    return [str(_absolute(entry)) for entry in entries]


def find_sources(
    entries: Sequence[str], own_run: Path | None = None, ignored: list[Path] | None = None
) -> list[Source]:
    """Returns each source once, in the order of the entries and then by name.

    Args:
        own_run: The run that reads the data. It is no source, even if it is in a listed directory.
        ignored: Receives the files in listed directories that are not read.

    Raises:
        ValueError: An entry names nothing, or a directory without recorded data.
    """
    found: dict[Path, Source] = {}
    others: list[Path] = []
    for entry in entries:
        path = _absolute(entry)
        matches = [path] if path.exists() else map(Path, _matches(path))
        sources = [source for match in matches for source in _sources_at(match, others)]
        if not sources:
            raise ValueError(
                f"data.paths: {entry} holds no recorded data: no Minari dataset, no run, and no "
                f"file ending in {', '.join(_SUFFIXES)}. Name files with other endings directly, "
                "or with a pattern such as games/*.csv"
            )
        for source in sources:
            found.setdefault(source.path.resolve(), source)
    if own_run is not None:
        found.pop(own_run.resolve(), None)
    if ignored is not None:
        ignored += [path for path in dict.fromkeys(others) if path.resolve() not in found]
    return list(found.values())


def _absolute(entry: str) -> Path:
    path = Path(os.path.expanduser(entry)).absolute()
    if path.exists() or _matches(path):
        return path
    if entry == LATEST:
        return run_folder(entry).absolute()
    # Minari's own lookup would create this directory.
    root = Path(os.environ.get("MINARI_DATASETS_PATH") or Path.home() / ".minari" / "datasets")
    hint = ""
    if re.fullmatch(r"[\w/-]+-v\d+", entry):
        if (root / entry).is_dir():
            return (root / entry).absolute()
        hint = f", and {root} has no such Minari dataset; fetch it with: minari download {entry}"
    raise ValueError(f"data.paths: {path} does not exist{hint}")


def _matches(pattern: Path) -> list[str]:
    return sorted(glob.glob(str(pattern), recursive=True))


def _sources_at(path: Path, ignored: list[Path]) -> list[Source]:
    if not path.is_dir():
        return [_file_source(path)]
    found = list(_walk(path, set(), ignored))
    # Text files that come with SGF archives and datasets are their descriptions.
    has_lists = all(source.format in ("moves", "pgn") for source in found)
    sources = []
    for source in found:
        if source.format != "moves":
            sources.append(source)
        elif has_lists and not source.path.name.lower().startswith(_DESCRIPTIONS):
            sources.append(_file_source(source.path))
        else:
            ignored.append(source.path)
    return sources


def _walk(directory: Path, visited: set[Path], ignored: list[Path]) -> Iterator[Source]:
    if directory.resolve() in visited:  # a cycle of links
        return
    visited.add(directory.resolve())
    for data in (directory / "data", directory):
        if _is_minari(data):
            yield Source("minari", data)
            return
    if (directory / CONFIG_FILE).is_file() and (directory / "checkpoints").is_dir():
        yield Source("run", directory)
        return
    try:
        children = sorted(directory.iterdir())
    except OSError as error:
        raise ValueError(f"{directory} cannot be read: {error.strerror}") from error
    for child in children:
        if child.name.startswith("."):
            continue
        if child.is_dir():
            yield from _walk(child, visited, ignored)
        elif content_suffix(child) in _SUFFIXES:
            yield Source(_SUFFIXES[content_suffix(child)], child)
        else:
            ignored.append(child)


def _is_minari(directory: Path) -> bool:
    metadata = directory / _MINARI_METADATA
    if not metadata.is_file():
        return False
    return (directory / "main_data.hdf5").is_file() or b'"minari_version"' in metadata.read_bytes()


def _file_source(path: Path) -> Source:
    suffix = content_suffix(path)
    if suffix in (".hdf5", ".json") and _is_minari(path.parent):
        return Source("minari", path.parent)
    if suffix in _ARCHIVES:
        raise ValueError(f"data.paths: {path} is an archive; extract it and name the directory")
    if not path.is_file():
        raise ValueError(f"data.paths: {path} is not a regular file; save the data to one")
    if _SUFFIXES.get(suffix, "moves") != "moves":
        return Source(_SUFFIXES[suffix], path)
    start = next(read_chunks(path), b"")
    if _SGF_START.search(start):
        return Source("sgf", path)
    return Source("pgn" if _PGN_TAG.search(start) else "moves", path)
