"""Unpacks the archives of runs that releases saved."""

import tarfile
from pathlib import Path


def unpack(name, destination):
    """Extracts the archive `name` of this directory, and returns `destination`."""
    with tarfile.open(Path(__file__).with_name(name)) as archive:
        archive.extractall(destination)
    return destination
