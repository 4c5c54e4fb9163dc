"""Downloads agents from the Hugging Face Hub (extra `hub`).

Each commit gets its own directory, which appears only when it is complete and verified. The files
are regular files, because checkpoints reject the symbolic links of the client's own cache.
"""

import json
import logging
import os
import re
import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from urllib.parse import quote

from muzero.host.durable import digest_of, replace_file
from muzero.host.extras import install_extra
from muzero.storage.exported import RECORD, exported_step

logger = logging.getLogger(__name__)

PREFIX = "hf://"
_NAME = re.compile(r"hf://(\w[\w.-]*/\w[\w.-]*)(?:@(\w[\w.-]*(?:/\w[\w.-]*)*))?")
_COMMIT = re.compile(r"[0-9a-f]{40}")
_CONFIG, _BEST = "config.yaml", "checkpoints/BEST.json"
_MANIFEST = re.compile(r"checkpoints/step_\d+/MANIFEST\.json")
_DATA_FILE = re.compile(r"(\w[\w.-]*/)?\w[\w.-]*\.(safetensors|json|npy|npy\.zst)", re.ASCII)
_TIMEOUT_SECONDS = 15.0


def fetch(name: str) -> Path:
    """Returns the directory of `hf://owner/name`, after downloading its current commit if needed.

    `hf://owner/name@revision` selects a branch, a tag or a commit. If the hub is unreachable, the
    commit that was used last is returned with a warning.

    Raises:
        ValueError: The agent does not exist, its download failed, or the client is missing.
    """
    found = _NAME.fullmatch(name)
    if found is None:
        raise ValueError(f"run={name}: write hf://owner/name or hf://owner/name@revision")
    try:
        from huggingface_hub import HfApi, errors
    except ModuleNotFoundError as error:
        raise ValueError(
            f"run={name} needs the package huggingface_hub, which is missing: "
            f"{install_extra('hub')}"
        ) from error
    repository, revision = found[1], found[2] or "main"
    commits = _store() / repository / "commits"
    last_used = _store() / repository / "revisions" / quote(revision, safe="")
    if _COMMIT.fullmatch(revision) and _is_intact(commits / revision):
        return commits / revision
    api = HfApi()
    try:
        info = api.model_info(repository, revision=revision, timeout=_TIMEOUT_SECONDS)
    except errors.RepositoryNotFoundError as error:
        raise ValueError(
            f"run={name}: the hub has no repository {repository}, or it is private or gated. "
            "Check the name, or log in with: hf auth login"
        ) from error
    except errors.RevisionNotFoundError as error:
        raise ValueError(
            f"run={name}: {repository} has no branch, tag or commit named {revision}"
        ) from error
    except (
        Exception
    ) as error:  # the client's HTTP library, and so its errors, depend on its version
        if not (last_used.is_file() and _is_intact(kept := commits / last_used.read_text())):
            raise ValueError(
                f"run={name}: the hub cannot be reached ({_reason(error)}), and the agent has not "
                "been downloaded before"
            ) from error
        logger.warning(
            "%s: the hub cannot be reached (%s); using the earlier download of commit %s",
            name,
            _reason(error),
            kept.name,
        )
        return kept
    if not _COMMIT.fullmatch(commit := str(info.sha)):
        raise ValueError(f"run={name}: the hub returned an invalid commit, {commit!r}")
    if not _is_intact(commits / commit):
        files = {file.rfilename for file in info.siblings or ()}
        _download(api, name, repository, files, commits / commit)
    last_used.parent.mkdir(exist_ok=True)
    replace_file(last_used, commit.encode())
    return commits / commit


def _download(api: Any, name: str, repository: str, files: set[str], target: Path) -> None:
    """Downloads the config, the manifests and the data files that they list; nothing else."""
    from muzero.config.downloaded import MARKER, check_literal  # `--help` needs no YAML parser

    if _CONFIG not in files:
        raise ValueError(f"run={name} is not an agent from muzero-export: it has no {_CONFIG}")
    target.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix=".partial-", dir=target.parent) as temporary:
        folder = Path(temporary, "agent")

        def get(file: str) -> None:
            if file not in files:
                raise ValueError(f"{file} is missing from the repository; it has to be uploaded")
            try:
                api.hf_hub_download(repository, file, revision=target.name, local_dir=folder)
            except Exception as error:
                raise ValueError(
                    f"the download of {file} failed ({_reason(error)}); try again"
                ) from error

        try:
            get(_CONFIG)
            check_literal(folder / _CONFIG)
            if RECORD in files:  # any other checkpoint is left over from an earlier upload
                get(RECORD)
                get(f"checkpoints/step_{exported_step(folder):08d}/MANIFEST.json")
            else:
                for file in sorted(files):
                    if file == _BEST or _MANIFEST.fullmatch(file):
                        get(file)
            for file, _ in _listed_files(folder):
                get(file)
            _verify(folder)
        except ValueError as error:
            raise ValueError(f"run={name}: {str(error).replace(f'{folder}/', '')}") from error
        shutil.rmtree(folder / ".cache", ignore_errors=True)  # the client's bookkeeping
        (folder / MARKER).write_text(f"{PREFIX}{repository}@{target.name}\n")
        if _is_intact(target):  # another process was faster
            return
        shutil.rmtree(target, ignore_errors=True)
        try:
            folder.rename(target)
        except OSError:
            if not _is_intact(target):
                raise


def _listed_files(folder: Path) -> Iterator[tuple[str, str]]:
    """Yields the path in the repository and the SHA-256 of each file that a manifest lists."""
    for path in sorted(folder.glob("checkpoints/step_*/MANIFEST.json")):
        manifest = path.relative_to(folder)
        try:
            parts = json.loads(path.read_bytes())["parts"].values()
            listed = [(str(file["path"]), file["sha256"]) for p in parts for file in p["files"]]
        except (ValueError, LookupError, TypeError, AttributeError, RecursionError) as error:
            raise ValueError(f"{manifest} is not a valid manifest ({_reason(error)})") from error
        for file, sha256 in listed:
            if not _DATA_FILE.fullmatch(file):
                raise ValueError(f"{manifest} lists {file!r}, which is not a checkpoint data file")
            yield f"{manifest.parent}/{file}", sha256


def _verify(folder: Path) -> None:
    for file, sha256 in _listed_files(folder):
        if digest_of(folder / file).sha256 != sha256:
            raise ValueError(
                f"{file} does not match the checksum in its manifest. Try again; if that fails, "
                "the upload is damaged"
            )


def _is_intact(folder: Path) -> bool:
    try:
        _verify(folder)
    except OSError, ValueError:
        return False
    return (folder / _CONFIG).is_file()


def _reason(error: Exception) -> str:
    """Returns the first line of an error's cause, which the client wraps in generic advice."""
    if isinstance(error, FileNotFoundError) and isinstance(error.__cause__, Exception):
        error = error.__cause__
    return next(iter(str(error).strip().splitlines()), type(error).__name__)


def _store() -> Path:
    """Returns the directory for downloads, inside the user's cache."""
    return Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "muzero" / "hub"
