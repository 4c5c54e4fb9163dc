"""Three games with an absolute yardstick, for the curves of strength against compute."""

from collections.abc import Callable
from functools import partial

from muzero.evaluation.yardsticks import ENGINES
from muzero.runs import Run
from suite import papers, scoring
from suite.task import Agent, Result, Task
from suite.trial import Trial

SEED = 5
"""It has chosen no setting."""
GRHINO = ENGINES["othello"]
LEVELS = (1, 3)
"""A game against level 5 can take a minute."""
ROLLOUTS = "rollout:10000"


def _train_for_grhino(trial: Trial) -> Result:
    GRHINO.require()  # without it, the training would be in vain
    return trial.train(*trial.budget())


def _play(titles: dict[str, str], trial: Trial, run: Run) -> Result:
    """Plays these opponents, and records the results under their titles."""
    found = scoring.searched_matches(trial, run, trial.job.opponents or list(titles))
    for measure in ("points", "games"):
        found[measure] = {titles.get(name, name): x for name, x in found[measure].items()}
    return found


def _task(env: str, score: Callable[[Trial, Run], Result], agent: Agent = "") -> Task:
    settings = f"{env} evaluation=none"
    return Task(settings, score, {"muzero": agent}, minutes=16, episodes=100, seeds=(SEED,))


COMPUTE = {
    "ConnectFourCompute": _task(
        "env=connect_four", papers.graded, partial(papers.train_for_grading, "")
    ),
    "OthelloCompute": _task(
        "env=open_spiel env.game=othello",
        partial(_play, {GRHINO.opponent.format(x): f"GRhino {x}" for x in LEVELS}),
        _train_for_grhino,
    ),
    "HexCompute": _task(
        "env=open_spiel env.game='hex(board_size=7)'", partial(_play, {ROLLOUTS: ROLLOUTS})
    ),
}
