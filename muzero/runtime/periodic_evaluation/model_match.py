"""Tests a finished run's learned model in a match against the rules, with the same weights.

Self-play judges single moves of the model, which suits its shallow search. An agent searches deeper
and meets more of the errors, so only games show what they cost.
"""

import logging
import math
from collections.abc import Sequence
from itertools import batched
from pathlib import Path

import numpy as np

from muzero.config.schema import Config
from muzero.envs.registry import make_game, why_no_matches
from muzero.evaluation.arena import GameRecord, MatchResult, draw_setups, play_games
from muzero.evaluation.progress import showing_progress
from muzero.report.dynamics import ModelMatch
from muzero.report.writer import REPORT, write_report
from muzero.runtime.assembly.components import Builder
from muzero.runtime.assembly.seeds import Role, role_number
from muzero.runtime.match_side import MatchSide
from muzero.runtime.periodic_evaluation.endless import EndlessGames
from muzero.runtime.periodic_evaluation.evaluator import (
    evaluated_env,
    evaluation_simulations,
    for_evaluation,
    step_limit,
)
from muzero.runtime.players import acting_weights, agent_checkpoint, dynamics_of
from muzero.runtime.signals import GracefulStop, StopRequested, interruptible

logger = logging.getLogger(__name__)

NEEDED_POINTS = 0.45
"""A model with this fraction of the points is as good as the rules, for practical purposes."""
GAMES_PER_ROUND, MAX_ROUNDS = 24, 8
"""One round is enough to expose a model that loses most of its games."""
OPENING_MOVES = 4
WORK_FRACTION = 0.1
"""Of the run's work, the most that the match adds, unless that is less than one round."""
SHORT_RUN_SIMULATIONS = 64
"""The most in such a round. Short runs have the worst models, so they cannot do without it."""
_BRANCH = 2**31 + 5  # of the evaluation seed; nothing else uses it
_MATCHES_PER_RUN = 40  # a round of endless games is given up at this fraction of the run's work


def play_model_match(config: Config, run_dir: Path, num_selfplay_games: int) -> bool:
    """Decides what the run's agent searches, if that would be the model that the run switched to.

    It also plays in a run without evaluations, whose agent should be no weaker for that. The run is
    complete by now, so a failure or a signal only leaves the agent as it is.

    Returns:
        False if a signal has interrupted it.
    """
    num_rounds = affordable_rounds(config, num_selfplay_games)
    if not (config.search.switches_dynamics and evaluation_simulations(config)):
        return True
    try:
        with GracefulStop(logger.debug), interruptible():
            match = _play(for_evaluation(Builder.of(config)), run_dir, num_rounds)
        if match is not None:
            match.save(run_dir)
            if (run_dir / REPORT).is_file():
                write_report(run_dir)
    except StopRequested:
        logger.warning("The learned model has not played the rules; resuming the run repeats that")
        return False
    except (OSError, ValueError) as error:
        logger.warning("The learned model has not played the rules: %s", error)
    return True


def affordable_rounds(config: Config, num_selfplay_games: int) -> int:
    """Returns the rounds that fit into `WORK_FRACTION`. No clock decides, so a run repeats them."""
    cost: float = evaluation_simulations(config)  # of a game, in games of self-play
    if config.selfplay.max_depth != 1:  # otherwise each simulation is a whole search of self-play
        # Learning from a move takes about as long as its tree search.
        cost /= 2 * (config.selfplay.num_simulations or config.search.num_simulations)
    num_games = WORK_FRACTION * num_selfplay_games / max(cost, 1.0)
    return min(int(num_games // GAMES_PER_ROUND), MAX_ROUNDS)


def _play(builder: Builder, run_dir: Path, num_rounds: int) -> ModelMatch | None:
    config = builder.config
    saved = agent_checkpoint(run_dir)
    is_open = dynamics_of(saved) == "learned" and ModelMatch.of(run_dir, saved.step) is None
    if not is_open or why_no_matches(config.env, builder.spec):
        return None

    simulations = evaluation_simulations(config)
    if num_rounds == 0:
        num_rounds = 1
        simulations = min(simulations, SHORT_RUN_SIMULATIONS)
    weights = acting_weights(saved, builder)
    model, rules = (
        MatchSide(builder, GAMES_PER_ROUND, simulations).take(*weights, each)
        for each in ("learned", "rules")
    )
    game = make_game(evaluated_env(config))
    setups = draw_setups(
        game,
        games=num_rounds * GAMES_PER_ROUND,
        max_opening_moves=OPENING_MOVES,
        seed=role_number(config, Role.EVALUATION, _BRANCH),
    )
    patience = EndlessGames(builder, step_limit(builder)).patience(
        saved.step,
        games=GAMES_PER_ROUND,
        simulations=simulations,
        interval=0,
        num_matches=_MATCHES_PER_RUN,
    )
    limit = config.evaluation.max_episode_steps

    records: list[GameRecord] = []
    with showing_progress("comparing the learned model with the rules"):
        for some in batched(setups, GAMES_PER_ROUND, strict=True):
            records += play_games(model, rules, game, some, max_moves=limit, patience=patience)
            points, error = paired_points(records)
            if abs(points - NEEDED_POINTS) > 2.0 * error:
                break
    return ModelMatch(
        learner_step=saved.step,
        points=points,
        games=len(MatchResult(records).distinct()),
        dynamics="rules" if points < min(NEEDED_POINTS, 0.5 - error) else "learned",
    )


def paired_points(records: Sequence[GameRecord]) -> tuple[float, float]:
    """Returns the first player's fraction of the points, and its standard error.

    Consecutive games share an opening. An exact model plays the same game from both sides, so the
    error of such pairs is far below that of single games. Repeated pairs count once.
    """
    pairs = {
        tuple(game.fingerprint or game.actions for game in pair): MatchResult([*pair]).points()
        for pair in batched(records, 2, strict=True)
    }
    points = np.array([*pairs.values()])
    # One more pair of each extreme keeps a few equal results from seeming certain.
    variance = np.append(points, (0.0, 1.0)).var()
    return float(points.mean()), math.sqrt(variance / len(points))
