"""Decides whether a finished run delivers its best checkpoint instead of its final one.

The best of several noisy evaluations overstates its checkpoint, so both play new episodes.
"""

import logging
import math
from collections.abc import Mapping
from dataclasses import replace
from statistics import fmean

from torch import Tensor

from muzero.checkpoint import Checkpoint, CheckpointError, CheckpointManager
from muzero.config.schema import Config
from muzero.evaluation.progress import showing_progress
from muzero.host.engine_command import EngineError
from muzero.report.verdict import Comparison
from muzero.runtime.assembly.components import Builder
from muzero.runtime.fit import fitted_weights
from muzero.runtime.match_side import with_dynamics
from muzero.runtime.periodic_evaluation.evaluator import (
    RunEvaluator,
    as_metrics,
    for_training,
    objective,
)
from muzero.runtime.periodic_evaluation.gatekeeping import Candidate, Match
from muzero.runtime.periodic_evaluation.outcomes import Evaluations
from muzero.runtime.periodic_evaluation.rating import ELO, ELO_ERROR, make_judge
from muzero.runtime.players import dynamics_of

logger = logging.getLogger(__name__)

SEEDS = 2**31 + 2, 2**31 + 3
"""Branches of the evaluation seed that nothing else uses."""


def run_off(
    config: Config, checkpoints: CheckpointManager, evaluations: Evaluations, final: int
) -> Comparison | None:
    """Compares the two if the evaluations during training favor the best one, and saves the result.

    Args:
        final: The last learner step.

    Returns:
        The result for the verdict; None if nothing was compared.
    """
    best, peak, last = checkpoints.best_step, evaluations.best, objective(evaluations.newest)
    if best is None or best == final or evaluations.newest_step != final or config.env.seats:
        return None
    games = config.evaluation.games
    noise = _error(evaluations.newest, max(games, 1))
    if config.evaluation.elo:
        last = evaluations.newest.get(ELO)
        noise = evaluations.newest.get(ELO_ERROR, 0.0)
    if peak is None or last is None or games == 0 or peak - last <= noise:
        return None
    builder = Builder.of(replace(config, evaluation=replace(config.evaluation, exhaustive=False)))
    compare = _play_each_other if config.evaluation.elo else _measure_both
    try:
        with showing_progress(f"comparing the best checkpoint (step {best}) with the final one"):
            both = (_candidate(checkpoints.load(step), builder) for step in (best, final))
            (old, old_error), (new, new_error) = compare(builder, *both)
        is_better = old - new > math.hypot(old_error, new_error)
        checkpoints.mark_best(best, outplays=final if is_better else None)
    except (CheckpointError, EngineError) as error:  # the run itself is complete
        logger.warning(
            "The best checkpoint (step %d) was not compared with the final one: %s", best, error
        )
        return None
    found = (
        f"In {len(SEEDS) * games} new games each, the best checkpoint (step {best}) scored "
        f"{old:.4g} and the final one {new:.4g}. "
    )
    if is_better:
        found += f"Step {best} is the run's agent; checkpoint=newest selects the final one."
    else:
        found += "The final one is the run's agent."
    return Comparison(found, is_better)


def _candidate(checkpoint: Checkpoint, builder: Builder) -> Candidate:
    return Candidate(checkpoint.step, fitted_weights(checkpoint, builder), dynamics_of(checkpoint))


def _play_each_other(
    builder: Builder, best: Candidate, final: Candidate
) -> list[tuple[float, float]]:
    """Returns the points of both in new matches, and errors that add up to their difference's."""
    judge = make_judge(builder)
    matches = [judge.judge(Match(best, final), seed) for seed in SEEDS]
    points = fmean(match.score for match in matches)
    error = math.sqrt(0.5 / sum(match.num_games for match in matches))
    return [(points, error), (1.0 - points, error)]


def _measure_both(builder: Builder, best: Candidate, final: Candidate) -> list[tuple[float, float]]:
    return [_measure(builder, *each) for each in (best, final)]


def _measure(
    builder: Builder, step: int, weights: dict[str, Tensor], dynamics: str | None
) -> tuple[float, float]:
    """Returns a checkpoint's objective in new games, and its standard error."""
    evaluator = RunEvaluator(for_training(with_dynamics(builder, dynamics)))
    games = builder.config.evaluation.games
    results = [as_metrics(evaluator.evaluate(weights, step, fresh_seed=seed)) for seed in SEEDS]
    error = fmean(_error(each, games) for each in results) / math.sqrt(len(SEEDS))
    return fmean(objective(each) or 0.0 for each in results), error


def _error(metrics: Mapping[str, float], games: int) -> float:
    """Returns the standard error of a mean score, or the largest that points can have."""
    return metrics.get("evaluation/score_std", 0.5) / math.sqrt(games)
