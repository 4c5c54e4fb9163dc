import os

import pytest


@pytest.fixture(autouse=True)
def fast_disk(monkeypatch):
    """Syncing is tested by its calls; doing it would make these tests as slow as the disk."""
    monkeypatch.setattr(os, "fsync", lambda descriptor: None)
