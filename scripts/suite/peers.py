"""Pgx's AlphaZero example as an agent of the suite, with the trainer's budget and yardsticks."""

import os
import time
from pathlib import Path
from statistics import mean
from typing import TYPE_CHECKING

from suite import papers, scoring
from suite.task import Result
from suite.trial import Trial

if TYPE_CHECKING:
    from baselines.rival_pgx import PgxAgent

CHECKOUT_VARIABLE = "PGX_CHECKOUT"
"""Names a clone of github.com/sotetsuk/pgx, since its package leaves the example out."""
SETTINGS = {
    "num_channels": 32,
    "num_layers": 2,
    "num_simulations": 4,
    "selfplay_batch_size": 64,
    "training_batch_size": 128,
    "learning_rate": 0.003,
    "max_opening_moves": 16,
}
"""Tuned for one core; see docs/results.md. `--set` overrides them."""
MOVES_PER_ITERATION = {"connect_four": 64, "othello": 192}
"""About three games, since the unfinished last one gives no value targets."""


def example_script() -> Path:
    """Returns the example's `train.py`. Raises ValueError if it is missing."""
    script = Path(os.environ.get(CHECKOUT_VARIABLE, ""), "examples/alphazero/train.py")
    if not script.is_file():
        raise ValueError(f"set {CHECKOUT_VARIABLE} to a clone of github.com/sotetsuk/pgx")
    return script


def pgx_graded(trial: Trial) -> Result:
    """Trains on Connect Four, and returns the mean fraction of mistakes over Pons' sets."""
    from muzero.evaluation.connect_four import ConnectFourSolver
    from muzero.evaluation.positions import Answers, grade, label, read_positions

    solver = ConnectFourSolver("positions")
    sets = [read_positions(path) for path in papers.position_files()]
    agent, costs = _train(trial, "connect_four")

    mistakes = []
    for positions in sets:
        answers = Answers(*agent.search([position.columns for position in positions]))
        mistakes.append(grade(label(positions, solver), answers)["mistake_rate"])
    return costs | {"mistakes": mean(mistakes)}


def pgx_matches(trial: Trial, env_id: str, opponents: list[str]) -> Result:
    """Trains on this game of Pgx, and plays the opponents in the task's game."""
    from muzero.envs.registry import make_game
    from muzero.evaluation.evaluator import make_opponent

    # The job's overrides are Pgx's settings, which the trainer would reject.
    plain = Trial(trial.job._replace(overrides=()), trial.task, trial.run_dir)
    game = make_game(plain.config().env)
    rivals = {name: make_opponent(name, game) for name in opponents}
    agent, costs = _train(trial, env_id)
    played = {k: scoring.play_match(agent, x, game, trial.episodes) for k, x in rivals.items()}
    return costs | scoring.totals(played)


def _train(trial: Trial, env_id: str) -> tuple["PgxAgent", Result]:
    script = example_script()
    from baselines.rival_pgx import PgxAgent, use_one_core

    use_one_core()
    overrides = dict(each.split("=", 1) for each in trial.job.overrides)
    own = {"env_id": env_id, "seed": trial.seed, "max_num_steps": MOVES_PER_ITERATION[env_id]}
    agent = PgxAgent(script, SETTINGS | own | overrides, scoring.MATCH_SIMULATIONS)
    agent.compile()
    start = time.process_time()

    def is_done(num_moves: int) -> bool:
        if trial.minutes is None:
            return num_moves >= (trial.steps or 0)
        return time.process_time() - start >= 60 * trial.minutes

    num_moves = agent.train(is_done)
    return agent, {"env_steps": num_moves, "seconds": time.process_time() - start}
