"""Files are put in place whole, on file systems that can less than others too."""

import errno
import os
import stat

import pytest

from muzero.host.durable import create_file, replace_file


@pytest.fixture(params=["links", "no links"])
def file_system(request, monkeypatch):
    """A file system with hard links, and one such as exFAT's, which also cannot sync folders."""
    if request.param == "links":
        return
    sync = os.fsync

    def refuse(*_):
        raise PermissionError(errno.EPERM, "Operation not permitted")

    def sync_files_only(descriptor):
        if stat.S_ISDIR(os.fstat(descriptor).st_mode):
            raise OSError(errno.EINVAL, "Invalid argument")
        sync(descriptor)

    monkeypatch.setattr(os, "link", refuse)
    monkeypatch.setattr(os, "fsync", sync_files_only)


@pytest.mark.usefixtures("file_system")
def test_a_new_file_is_whole_and_replaces_none(tmp_path):
    create_file(tmp_path / "config.yaml", b"first")
    with pytest.raises(FileExistsError):
        create_file(tmp_path / "config.yaml", b"second")
    replace_file(tmp_path / "other", b"other")
    assert {path.name: path.read_bytes() for path in tmp_path.iterdir()} == {
        "config.yaml": b"first",
        "other": b"other",
    }


def test_a_full_disk_is_told(tmp_path, monkeypatch):
    def fail(_):
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(os, "fsync", fail)
    for write in (create_file, replace_file):
        with pytest.raises(OSError, match="No space left"):
            write(tmp_path / "config.yaml", b"first")
        assert not list(tmp_path.iterdir())
