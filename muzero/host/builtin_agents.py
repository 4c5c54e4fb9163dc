"""Locates the pretrained agents that are included in the package."""

from pathlib import Path

PREFIX = "builtin:"
DIRECTORY = Path(__file__).parents[1] / "agents"


def builtin_agents() -> list[str]:
    """Returns the names of the agents, without `PREFIX`."""
    return sorted(path.parent.name for path in DIRECTORY.glob("*/config.yaml"))
