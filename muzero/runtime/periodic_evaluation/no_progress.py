"""The no-progress warning, which compares evaluation results with random play."""

from collections.abc import Mapping, Sequence
from functools import cached_property
from math import sqrt
from typing import Any

import numpy as np
import numpy.typing as npt

from mcts.base import BoolArray
from muzero.config.algorithms import read_reports
from muzero.envs.actions import ActionArray, ActionSpec
from muzero.envs.registry import make_env
from muzero.envs.states import State
from muzero.envs.whole_batches import simulator_size, whole_batch
from muzero.evaluation.episodes import evaluate_episodes
from muzero.runtime.assembly.components import Builder
from muzero.runtime.periodic_evaluation.evaluator import limited_env

START_FRACTION = 1 / 3
"""Warnings start after this fraction of the run's budget."""
MIN_STEPS = 500
"""No warning is given before this learner step."""
SAME_SCORE = 0.01
"""Scores count as equal if their standard deviation is below this fraction of their size."""
_EXPLORATION = (
    "The likely cause is exploration: no reward guides the agent to a goal. Train for longer, or "
    "add intermediate rewards; see 'If the agent does not learn' in docs/tuning.md"
)
_ADVICE = (
    "it is no better than random moves. First check the environment with muzero-check-env and the "
    "env settings of this run; then try learner.learning_rate=1e-3, and see 'If the agent does "
    "not learn' in docs/tuning.md"
)


class ProgressCheck:
    """Warns if the agent has learned nothing after a third of the run."""

    def __init__(self, builder: Builder) -> None:
        self._builder = builder
        self._best: tuple[float, int] | None = None
        """The score and step of the best evaluation in which no episode was truncated."""

    def warning(
        self, step: int, reports: Sequence[Mapping[str, Any]], budget_used: float
    ) -> str | None:
        """Returns a warning if the reports of a learner step are no better than random play."""
        for report in reports:
            if "episodes" in report and report.get("truncated") == 0:
                result = report["mean"], step
                self._best = max(self._best or result, result)
        if step < MIN_STEPS or budget_used < START_FRACTION:
            return None
        if scores := read_reports("like_random", reports):
            return f"learner step {step} {scores}: {_ADVICE}"
        for report in reports:
            if "episodes" in report:
                mean, error = self._random_score
                scores = f"learner step {step} scores {report['mean']:.4g}, random moves {mean:.4g}"
                is_stuck = _is_stuck(report, mean)
                if is_stuck and self._best and self._best[0] > max(report["mean"], mean + error):
                    return (
                        f"{scores}, but step {self._best[1]} scored {self._best[0]:.4g}. Every "
                        "episode now reaches the time limit, so the policy probably repeats an "
                        "overestimated action. Train on more environment steps, or evaluate and "
                        "play with checkpoint=best"
                    )
                if report["mean"] <= mean + error:
                    advice = f"it is no better than random moves. {_EXPLORATION}"
                    return f"{scores}: {advice if is_stuck else _ADVICE}"
                if is_stuck:
                    return (
                        f"{scores}: every episode reaches the time limit with the same score, so "
                        f"if the task has a goal, the agent only avoids penalties. {_EXPLORATION}"
                    )
            elif "wins" not in report:  # a game with seats
                continue
            elif report["opponent"] == "random" and report["wins"] <= report["losses"]:
                return (
                    f"learner step {step} wins {report['wins']} and loses {report['losses']} "
                    "games against random moves: " + _ADVICE
                )
        return None

    @cached_property
    def _random_score(self) -> tuple[float, float]:
        """Mean score and standard error of random play over as many episodes as an evaluation."""
        config = limited_env(self._builder)
        size = simulator_size(config, self._builder.spec)
        episodes = whole_batch(self._builder.config.evaluation.games, size)
        env = make_env(config, whole_batch(min(episodes, 16), size))
        try:
            report = evaluate_episodes(
                env, _RandomAgent(env.spec.actions), episodes=episodes, seed=0
            )
        finally:
            env.close()
        return report["mean"], report["std"] / sqrt(episodes)


def _is_stuck(report: Mapping[str, Any], random_score: float) -> bool:
    """Whether all episodes were truncated with the same score, which is not positive."""
    if report["mean"] > 0.0 or report["truncated"] < report["episodes"]:
        return False
    return bool(report["std"] <= SAME_SCORE * max(abs(report["mean"]), abs(random_score)))


class _RandomAgent:
    """Plays uniformly random legal moves."""

    def __init__(self, actions: ActionSpec) -> None:
        self._actions, self._rng = actions, np.random.default_rng(0)

    def act(
        self,
        observation: npt.NDArray[Any],
        legal: BoolArray,
        states: Sequence[State] | None = None,
    ) -> ActionArray:
        return self._actions.random_moves(legal, self._rng).astype(self._actions.dtype)
