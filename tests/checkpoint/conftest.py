import os

import pytest


@pytest.fixture(autouse=True)
def fast_disk(monkeypatch):
    """Skips fsync, which is tested by its calls and would make these tests as slow as the disk."""
    monkeypatch.setattr(os, "fsync", lambda descriptor: None)
