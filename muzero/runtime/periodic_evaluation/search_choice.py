"""Lets a finished single-player run choose between its search and its policy.

A search in an inexact model can overrate the actions that the model predicts worst, so only
episodes show whether it helps.
"""

import logging
from dataclasses import replace
from pathlib import Path

from muzero.config.schema import Config
from muzero.config.store import CONFIG_FILE, save_changes
from muzero.evaluation.progress import showing_progress
from muzero.report.search_comparison import SearchComparison
from muzero.report.writer import REPORT, write_report
from muzero.runtime.assembly.components import Builder
from muzero.runtime.periodic_evaluation.evaluator import RunEvaluator
from muzero.runtime.players import acting_weights, agent_checkpoint
from muzero.runtime.signals import GracefulStop, StopRequested, interruptible

logger = logging.getLogger(__name__)

_BRANCH = 2**31 + 6  # of the evaluation seed; nothing else uses it


def choose_search(config: Config, run_dir: Path, learner_step: int) -> None:
    """Sets `evaluation.num_simulations` to the better choice, in place and in the saved config.

    The run is complete by now, so a failure or a signal only leaves the agent as it is.
    """
    evaluation = config.evaluation
    if not (evaluation.compared_simulations and evaluation.games):
        return
    try:
        with GracefulStop(logger.debug), interruptible():
            comparison = _compare(config, run_dir)
        comparison.save(run_dir)
        evaluation.num_simulations = comparison.better_simulations
        if (run_dir / CONFIG_FILE).is_file():  # a runtime that Python code built may have none
            save_changes(config, run_dir, learner_step)
        if (run_dir / REPORT).is_file():
            write_report(run_dir)
    except StopRequested:
        logger.warning("The search was not compared with the policy; resuming the run repeats that")
    except (OSError, ValueError) as error:
        logger.warning("The search was not compared with the policy: %s", error)


def _compare(config: Config, run_dir: Path) -> SearchComparison:
    """Plays the comparison of the run's agent, unless it has been played."""
    evaluation = config.evaluation
    saved = agent_checkpoint(run_dir)
    asked = (saved.step, evaluation.games, evaluation.compared_simulations)
    earlier = SearchComparison.of(run_dir)
    if earlier and (earlier.learner_step, earlier.episodes, earlier.simulations) == asked:
        return earlier

    def score(num_simulations: int) -> float:
        settings = replace(evaluation, num_simulations=num_simulations)
        builder = Builder.of(replace(config, evaluation=settings))
        weights = acting_weights(saved, builder)
        (report,) = RunEvaluator(builder).evaluate(*weights, fresh_seed=_BRANCH)
        return float(report["mean"])

    with showing_progress("comparing the search with the policy"):
        return SearchComparison(
            *asked, with_search=score(evaluation.compared_simulations), without_search=score(0)
        )
