"""Public import path of `muzero-evaluate atari`."""

from muzero.cli.evaluate.atari import (
    AtariArguments,
    RunScore,
    as_table,
    evaluate_atari,
    published_figures,
)

__all__ = ["AtariArguments", "RunScore", "as_table", "evaluate_atari", "published_figures"]
