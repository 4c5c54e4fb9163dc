"""Atomic file writes, including on file systems with limited features."""

import errno
import os
import stat

import pytest

from muzero.host.durable import create_file, replace_file


@pytest.fixture(params=["links", "no links"])
def file_system(request, monkeypatch):
    """Use a file system with hard links, or emulate exFAT: no hard links or directory fsync."""
    if request.param == "links":
        return
    sync = os.fsync

    def deny(*_):
        raise PermissionError(errno.EPERM, "Operation not permitted")

    def sync_files_only(descriptor):
        if stat.S_ISDIR(os.fstat(descriptor).st_mode):
            raise OSError(errno.EINVAL, "Invalid argument")
        sync(descriptor)

    monkeypatch.setattr(os, "link", deny)
    monkeypatch.setattr(os, "fsync", sync_files_only)


@pytest.mark.usefixtures("file_system")
def test_create_file_writes_content_and_never_overwrites(tmp_path):
    create_file(tmp_path / "config.yaml", b"first")
    with pytest.raises(FileExistsError):
        create_file(tmp_path / "config.yaml", b"second")
    replace_file(tmp_path / "other", b"other")
    assert {path.name: path.read_bytes() for path in tmp_path.iterdir()} == {
        "config.yaml": b"first",
        "other": b"other",
    }


def test_full_disk_raises_and_leaves_no_files(tmp_path, monkeypatch):
    def fail(_):
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(os, "fsync", fail)
    for write in (create_file, replace_file):
        with pytest.raises(OSError, match="No space left"):
            write(tmp_path / "config.yaml", b"first")
        assert not list(tmp_path.iterdir())
