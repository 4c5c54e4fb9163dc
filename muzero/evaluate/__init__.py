"""Entry point of `muzero-evaluate`."""

from muzero.cli.evaluate.command import EvaluateArguments, describe, evaluate, main

__all__ = ["EvaluateArguments", "describe", "evaluate", "main"]
