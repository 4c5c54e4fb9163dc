"""Dice games with an absolute yardstick, since luck gives any player points against rollouts."""

from functools import partial

import numpy as np
import numpy.typing as npt

from muzero.config.store import load_config
from muzero.runs import Run
from suite import scoring
from suite.task import Result, Task
from suite.trial import Trial

Table = npt.NDArray[np.float64]
"""`[goal, goal, goal]` winning chances of the mover in Pig, by own, other and staked points."""
ENGINE = "gnubg:0"
TOLERANCE = 1e-7


def chances_in_pig(banks: npt.NDArray[np.bool_]) -> tuple[float, float]:
    """Returns the exact chances of a policy against its best response, in each seat.

    Args:
        banks: `[goal, goal, goal]` where the policy banks, indexed like a `Table`.
    """
    goal = len(banks)
    own, other, stake = np.indices(banks.shape)
    banked = np.minimum(own + stake, goal - 1)

    def roll_and_bank(mover: Table, waiting: Table) -> tuple[Table, Table]:
        won = np.where(own + stake < goal, mover, 1.0)
        won = np.pad(won, ((0, 0), (0, 0), (0, 6)), constant_values=1.0)
        gains = sum(won[:, :, die : die + goal] for die in range(2, 7))
        roll = (1.0 - waiting[other, own, 0] + gains) / 6
        return roll, np.where(stake > 0, 1.0 - waiting[other, banked, 0], roll)

    policy = response = np.zeros(banks.shape)
    while True:
        before = policy
        roll, bank = roll_and_bank(policy, response)
        policy = np.where(banks, bank, roll)
        response = np.maximum(*roll_and_bank(response, policy))
        if np.abs(policy - before).max() < TOLERANCE:
            return float(policy[0, 0, 0]), 1.0 - float(response[0, 0, 0])


def _against_best_response(goal: int, _: Trial, run: Run) -> Result:
    """Asks the agent for its move in every position, from the observation alone."""
    positions = np.indices((goal,) * 3)
    own, _other, stake = positions
    has_choice = (own + stake < goal) & (stake > 1)
    observations = positions[:, has_choice].T.astype(np.int16)
    legal = np.ones((len(observations), 2), np.bool_)

    agent = run.agent()
    banks = np.zeros(has_choice.shape, np.bool_)
    total = 0.0
    for seat in (0, 1):
        banks[has_choice] = agent.act(observations, legal, to_play=np.full(len(legal), seat))
        total += chances_in_pig(banks)[seat]
    points = {"best response": round(total / 2, 3)}
    return {"points": points, "dynamics": load_config(run.folder).search.dynamics}


def _against_engine(trial: Trial, run: Run) -> Result:
    """Plays with the run's own number of simulations, as `muzero-evaluate` does."""
    opponents = trial.job.opponents or [ENGINE]
    return scoring.searched_matches(trial, run, opponents, num_simulations=None)


def _pig(goal: int) -> Task:
    env = f"env=gym env.id=suite.hard_games.pig:SuitePig-v0 +env.kwargs.goal={goal}"
    score = partial(_against_best_response, goal)
    return Task(f"{env} evaluation=none", score, minutes=2, episodes=1, seeds=(3, 4))


DICE_GAMES = {
    "PigTo20": _pig(20),
    "PigTo50": _pig(50),
    "Backgammon": Task(
        "env=open_spiel env.game=backgammon evaluation=none",
        _against_engine,
        minutes=30,
        episodes=500,
        seeds=(3,),
    ),
}
