"""The papers' algorithms and the default in Connect Four, graded at Pascal Pons' positions."""

import os
from functools import partial
from pathlib import Path
from statistics import mean

from muzero.config.store import load_config
from muzero.runs import Run
from suite import scoring
from suite.task import Result, Task
from suite.trial import Trial

POSITIONS_VARIABLE = "PONS_POSITIONS"
"""Names the directory of the test sets, which are not part of the repository."""
OPPONENT = "alphabeta:4"
AGENTS = {
    "paper_muzero": ("MuZero", "paper=muzero"),
    "gumbel_muzero": ("Gumbel MuZero", "paper=gumbel_muzero"),
    "muzero_reanalyze": ("MuZero Reanalyze", "paper=muzero_reanalyze"),
    "muzero": ("The default", ""),
    "learned": ("The default, only with its learned model", "search.dynamics=learned"),
}
"""The title and the settings of each. The last runs only if the command names it."""


def position_files() -> list[Path]:
    """Returns the test sets. Raises ValueError if there are none."""
    folder = os.environ.get(POSITIONS_VARIABLE)
    if not (files := sorted(Path(folder).glob("*.txt")) if folder else []):
        raise ValueError(f"set {POSITIONS_VARIABLE} to a directory with Pons' sets as .txt files")
    return files


def train_for_grading(settings: str, trial: Trial) -> Result:
    """Trains, unless the test sets or the solver are missing."""
    from muzero.evaluation.connect_four import ConnectFourSolver

    # Without these, the training would be in vain.
    position_files()
    ConnectFourSolver("positions")
    return trial.train(*trial.budget(), *settings.split())


def graded(trial: Trial, run: Run) -> Result:
    """Returns the mean fraction of mistakes over the sets, and the points of a match."""
    from muzero.cli.evaluate.positions import evaluate_positions
    from muzero.runtime.players import acting_weights, follow_checkpoint, open_checkpoint

    config = load_config(run.folder)
    checkpoint = open_checkpoint(run.folder)
    follow_checkpoint(config, checkpoint)
    weights, version = acting_weights(checkpoint)
    reports = evaluate_positions(
        config,
        {name: tensor.numpy() for name, tensor in weights.items()},
        version,
        position_files(),
        num_simulations=scoring.MATCH_SIMULATIONS,
        processes=1,
    ).values()
    return scoring.searched_matches(trial, run, trial.job.opponents or [OPPONENT]) | {
        "mistakes": mean(each["search"]["mistake_rate"] for each in reports),
        "mistakes_without_search": mean(each["network"]["mistake_rate"] for each in reports),
    }


PAPERS = {
    "ConnectFourPapers": Task(
        "env=connect_four evaluation=none",
        graded,
        {name: partial(train_for_grading, settings) for name, (_, settings) in AGENTS.items()},
        minutes=30,
        episodes=100,
        seeds=(3,),
        default_agents=tuple(AGENTS)[:-1],
    )
}
