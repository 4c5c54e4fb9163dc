"""Scores a two-player agent against an opponent that no control can beat.

A control is a player that has learned nothing: the first legal move, or the run's untrained
network with the agent's search. Points against an opponent say little if a control takes
`WEAK_POINTS` too, so the next opponent of `LADDER` is tried.
"""

import time
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING

from muzero.config.schema import Config
from muzero.config.store import load_config
from muzero.envs.game import GameState
from muzero.evaluation.yardsticks import ROLLOUTS
from muzero.runs import Run
from suite import scoring
from suite.task import Result
from suite.trial import Trial

if TYPE_CHECKING:
    from muzero.evaluation.base import Player

Controls = dict[str, dict[str, float]]
"""The fraction of the points that each control took, by opponent in the order of `LADDER`."""

LADDER = ROLLOUTS[1:]
"""The results are reported from `rollout:100` on."""
WEAK_POINTS = 0.25
CONTROL_GAMES = 20
MAX_SECONDS = 120.0
"""The ladder ends after a rung whose cheapest match took more CPU time than this."""


class FirstMove:
    """Always plays the legal action with the lowest number."""

    num_frames = 1

    def select(self, states: Sequence[GameState], seeds: Sequence[int]) -> list[int]:
        """Returns an action for each state."""
        return [state.legal_actions()[0] for state in states]


def is_weak(points: Mapping[str, float]) -> bool:
    """Returns whether the points of the controls disqualify their opponent."""
    return max(points.values()) >= WEAK_POINTS


def climb(
    controls: Mapping[str, Callable[[str], float]], clock: Callable[[], float] = time.process_time
) -> Controls:
    """Lets each control play the opponents in turn, until one is strong enough.

    Luck or draws can give a control its points against any opponent, so the last may be weak too.
    """
    found: Controls = {}
    for opponent in LADDER:
        found[opponent], seconds = {}, []
        for name, play in controls.items():
            start = clock()
            found[opponent][name] = play(opponent)
            seconds.append(clock() - start)
        if not is_weak(found[opponent]) or min(seconds) > MAX_SECONDS:
            break
    return found


def measure_controls(config: Config, games: int) -> Controls:
    """Plays the controls of a run with this config."""
    from muzero.envs.registry import make_game
    from muzero.evaluation.evaluator import make_opponent
    from muzero.runtime.assembly.components import Builder
    from muzero.runtime.players import agent_player, make_agent

    game, builder = make_game(config.env), Builder.of(config)
    games = min(games, CONTROL_GAMES)
    weights = builder.network().state_dict()
    untrained = make_agent(builder, weights, 0, games, scoring.MATCH_SIMULATIONS)

    def play(player: "Player", opponent: str) -> float:
        report = scoring.play_match(player, make_opponent(opponent, game), game, games)
        return round(scoring.points_of(report), 3)

    return climb(
        {
            "first_move": partial(play, FirstMove()),
            "untrained": partial(play, agent_player(builder, untrained)),
        }
    )


def controlled_match(trial: Trial, run: Run) -> Result:
    """Plays the first opponent and the one that the controls select, or else the job's own."""
    found: Result = {}
    opponents = trial.job.opponents
    if not opponents:
        found["controls"] = measure_controls(load_config(run.folder), trial.episodes)
        opponents = tuple(dict.fromkeys([LADDER[0], list(found["controls"])[-1]]))
    return scoring.searched_matches(trial, run, opponents) | found


def controls_only(trial: Trial) -> Result:
    """Measures the controls of the learned model without training, for runs that have none."""
    config = trial.config("search.dynamics=learned")
    return {"controls": measure_controls(config, trial.episodes)}
