"""Unpacks the archives of runs that releases saved."""

import tarfile
from pathlib import Path


def unpack(name, destination):
    """Extracts the archive `name` of this directory, and returns `destination`."""
    with tarfile.open(Path(__file__).with_name(name)) as archive:
        # Python 3.11.3 and before have no filters, and no argument for one.
        archive.extraction_filter = getattr(tarfile, "data_filter", None)
        archive.extractall(destination)
    return destination
