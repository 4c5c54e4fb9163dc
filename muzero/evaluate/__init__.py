"""The evaluation command: matches, episodes, solved positions, Elo ladders, Atari and videos."""

from muzero.evaluate.command import EvaluateArguments, describe, evaluate, main

__all__ = ["EvaluateArguments", "describe", "evaluate", "main"]
