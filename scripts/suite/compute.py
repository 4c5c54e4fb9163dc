"""Three games with an absolute yardstick, for the curves of strength against compute."""

from functools import partial

from muzero.evaluation.yardsticks import ENGINES, Engine
from muzero.host.engine_command import find_program
from muzero.runs import Run
from suite import papers, scoring
from suite.task import Result, Task
from suite.trial import Trial

MINUTES, GAMES = 16, 100
SEEDS = (5,)
"""It has chosen no setting."""


def _train(engine: Engine, trial: Trial) -> Result:
    if find_program(engine.program) is None:  # the training would be in vain
        raise ValueError(f"install {engine.program}, from the Debian package {engine.package}")
    return trial.train(*trial.budget())


def _play(opponents: dict[str, str], trial: Trial, run: Run) -> Result:
    found = scoring.searched_matches(trial, run, trial.job.opponents or list(opponents))
    for measure in ("points", "games"):
        found[measure] = {opponents.get(name, name): x for name, x in found[measure].items()}
    return found


def _against_engine(game: str, title: str, levels: tuple[int, ...]) -> Task:
    engine = ENGINES[game.partition("(")[0]]
    opponents = {engine.opponent.format(level): f"{title} {level}" for level in levels}
    return Task(
        f"env=open_spiel env.game='{game}' evaluation=none",
        partial(_play, opponents),
        {"muzero": partial(_train, engine)},
        minutes=MINUTES,
        episodes=GAMES,
        seeds=SEEDS,
    )


COMPUTE = {
    "ConnectFourCompute": Task(
        "env=connect_four evaluation=none",
        papers.graded,
        {"muzero": partial(papers.train_for_grading, "")},
        minutes=MINUTES,
        episodes=GAMES,
        seeds=SEEDS,
    ),
    # A game against level 5 can take a minute.
    "OthelloCompute": _against_engine("othello", "GRhino", (1, 3)),
    "SmallGoCompute": _against_engine("go(board_size=7,komi=9.0)", "GNU Go", (10,)),
}
