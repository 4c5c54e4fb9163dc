"""Public import path of `muzero-evaluate ladder`."""

from muzero.cli.evaluate.ladder import LadderArguments, ladder

__all__ = ["LadderArguments", "ladder"]
