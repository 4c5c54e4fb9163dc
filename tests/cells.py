"""Smoke runs for the cells of the table of algorithms and features."""

import shlex
from pathlib import Path

import numpy as np

import muzero
from muzero.config.algorithms import ALGORITHMS, FEATURES, algorithm_of
from muzero.config.store import load_config
from tests.runtime.runs import SMOKE
from tests.typed import type_command

_SHORT = ("learner.num_steps=10", "evaluation.games=0", "evaluation.interval=0")
EXAMPLES = {name: row.example for name, row in ALGORITHMS.items()} | {
    "muzero on grids": "env=minatar",
    "muzero on tables": "env=gym env.id=muzero.envs.problems:muzero/Tour-v0",
}
"""Each value head and layout of `algorithm=muzero` has to support the features of its row."""


def row_of(name: str):
    return ALGORITHMS[name.split()[0]]


def train(name: str, folder: Path, *settings: str, is_named: bool = True) -> muzero.Run:
    """Trains an algorithm on its example for a few steps, with finite losses."""
    row = row_of(name)
    named = [f"algorithm={row.name}"] if is_named else []
    command = [*EXAMPLES[name].split(), *named, *SMOKE, *_SHORT, *settings]
    run = muzero.train(*command, f"run_dir={folder}")
    losses = run.metrics.measured("learner/loss")[1]
    assert len(losses) > 0 and np.isfinite(losses).all()
    assert run.metrics.measured("learner/skipped_steps")[1].max() == 0
    return run


def use(name: str, feature: str, folder: Path, plain: Path, *settings: str) -> muzero.Run:
    """Uses a feature as the manual says, and returns the run.

    Args:
        plain: A run of the algorithm without the feature, which `RUN` stands for.
    """
    words = shlex.split(FEATURES[feature].usage.replace("RUN", str(plain)))
    if "=" not in words[0]:
        try:
            type_command(*words, *settings, folder=plain.parent)
        except AssertionError as failure:  # of the exit status; it holds the error message
            raise ValueError(str(failure)) from failure
        return muzero.Run(plain)
    # A named algorithm would not give way to the latent model.
    borrows = name in ALGORITHMS and feature in row_of(name).borrows
    run = train(name, folder / "run", *words, *settings, is_named=not borrows)
    trained = algorithm_of(load_config(run.folder)).name
    assert trained == ("latent" if borrows else row_of(name).name)
    return run
