"""Three games with an absolute yardstick, for the curves of strength against compute."""

from collections.abc import Callable
from functools import partial

from muzero.evaluation.yardsticks import ENGINES
from muzero.runs import Run
from suite import papers, peers, scoring
from suite.task import Agent, Result, Task
from suite.trial import Trial

SEED = 5
"""It has chosen no setting."""
GRHINO = ENGINES["othello"]
TITLES = {GRHINO.opponent.format(level): f"GRhino {level}" for level in (1, 3)}
"""A game against level 5 can take minutes."""
ROLLOUTS = "rollout:10000"


def _train_for_grhino(trial: Trial) -> Result:
    GRHINO.require()  # without it, the training would be in vain
    return trial.train(*trial.budget())


def _play(opponents: list[str], trial: Trial, run: Run) -> Result:
    return _titled(scoring.searched_matches(trial, run, trial.job.opponents or opponents))


def _pgx_in_othello(trial: Trial) -> Result:
    return _titled(peers.pgx_matches(trial, "othello", [*(trial.job.opponents or TITLES)]))


def _titled(found: Result) -> Result:
    """Records the results against an engine under its title, instead of its command."""
    for measure in ("points", "games"):
        found[measure] = {TITLES.get(name, name): x for name, x in found[measure].items()}
    return found


def _task(env: str, score: Callable[[Trial, Run], Result], **agents: Agent) -> Task:
    settings = f"{env} evaluation=none"
    return Task(
        settings, score, agents, minutes=16, episodes=100, seeds=(SEED,), default_agents=("muzero",)
    )


COMPUTE = {
    "ConnectFourCompute": _task(
        "env=connect_four",
        papers.graded,
        muzero=partial(papers.train_for_grading, ""),
        pgx=peers.pgx_graded,
    ),
    "OthelloCompute": _task(
        "env=open_spiel env.game=othello",
        partial(_play, list(TITLES)),
        muzero=_train_for_grhino,
        pgx=_pgx_in_othello,
    ),
    # Pgx has Hex only on 11x11 squares.
    "HexCompute": _task(
        "env=open_spiel env.game='hex(board_size=7)'", partial(_play, [ROLLOUTS]), muzero=""
    ),
}
