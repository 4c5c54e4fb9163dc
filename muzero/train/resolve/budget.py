"""Chooses the data-efficient settings for a run whose command states a budget of steps."""

import logging
from collections.abc import Callable, Sequence
from typing import NamedTuple

from muzero.config.environments import GymConfig
from muzero.config.schema import Config
from muzero.config.validate import problems
from muzero.envs.base import EnvSpec
from muzero.envs.registry import make_spec
from muzero.train.resolve.command import given_settings

logger = logging.getLogger(__name__)

OPT_OUTS = ("experiment", "debug", "reanalyze")
"""Groups that state how to train, so that the budget only ends data collection."""
MAX_LEARNER_STEPS = 20_000
"""The replay ratio is lowered for large budgets, down to `MIN_RATIO`, to stay within this."""
MIN_RATIO, MAX_RATIO = 4.0, 96.0
FINAL_PHASE = 0.15
"""Extra learner steps after the last data arrive, as a fraction of those before."""
NUM_EVALUATIONS = 4
MOST_VIEWED_PLANES = 16
"""The size of an egocentric view grows with the square of the number of planes."""


class Effort(NamedTuple):
    """A range of replay ratios, and the number of learner steps to aim for within it."""

    min_ratio: float
    max_ratio: float
    learner_steps: int = MAX_LEARNER_STEPS


def fit_to_budget(
    config: Config, overrides: Sequence[str], recompose: Callable[[list[str]], Config]
) -> Config:
    """Applies a `data_efficient` preset if the command sets `replay.max_env_steps`.

    This concerns Gymnasium environments only. The command's own overrides take precedence.

    Args:
        config: Composed from `overrides`.
        recompose: Composes the config from additional overrides followed by `overrides`.
    """
    given = given_settings(overrides)
    budget = config.replay.max_env_steps
    if (
        "replay.max_env_steps" not in given
        or budget is None
        or budget < 1
        or config.data.offline
        or not isinstance(config.env, GymConfig)
        or given.keys() & OPT_OUTS
        or given.get("data_efficient") == "off"
    ):
        return config

    def unless_given(settings: dict[str, object]) -> list[str]:
        return [f"{key}={value}" for key, value in settings.items() if key not in given]

    chosen = unless_given(preset_groups(make_spec(config.env)))
    no_chance = []
    if config.env.stochastic is None and config.search.dynamics == "learned":
        no_chance = unless_given({"env.stochastic": "false"})
    chosen += no_chance
    chosen += unless_given(schedule(recompose(chosen), budget, given, Effort(MIN_RATIO, MAX_RATIO)))
    candidate = recompose(chosen)
    conflicts = problems(candidate)
    if conflicts and not problems(config):
        logger.warning(
            "Not using the data-efficient settings, which conflict with this command: %s",
            conflicts[0],
        )
        return config
    logger.info(
        "Budget of %s steps: using %s (data_efficient=off keeps the usual settings)",
        f"{budget:,}",
        " ".join(chosen),
    )
    if no_chance:
        logger.info(
            "The budget turns chance detection off (env.stochastic=false): chance codes need more "
            "data than a deterministic model, which predicts the expected outcome of a step. If "
            "chance matters in %s, set env.stochastic=true, or env.stochastic=null to detect it",
            config.env.name,
        )
    return candidate


def preset_groups(spec: EnvSpec) -> dict[str, object]:
    """Returns the preset for the environment's family of tasks, and a network for images."""
    from muzero.network.encoders.choice import suited_encoder  # imports torch, which is slow

    is_image = len(spec.frame_shape) == 3
    family = "image" if is_image else "vector"
    groups: dict[str, object] = {
        "data_efficient": "continuous" if spec.actions.num_coordinates else family
    }
    if is_image:
        encoder = suited_encoder(spec.observation_shape, spec.num_stacked_frames, has_budget=True)
        grid = "mlp_egocentric" if spec.observation_shape[0] <= MOST_VIEWED_PLANES else "mlp_grid"
        groups["network"] = {"conv": "mlp_pictures", "motion": "mlp_motion", "grid": grid}[encoder]
    return groups


def schedule(
    config: Config,
    budget: int,
    given: dict[str, str],
    effort: Effort,
) -> dict[str, object]:
    """Returns the replay and learner settings that depend on the size of the budget."""
    batch_size, replay = config.learner.batch_size, config.replay
    min_size, ratio = replay.min_size, replay.samples_per_insert
    if "replay.min_size" not in given:
        min_size = min(min_size, max(budget // 10, batch_size))
    if "replay.samples_per_insert" not in given:
        affordable = effort.learner_steps * batch_size / budget
        ratio = round(min(max(affordable, effort.min_ratio), effort.max_ratio), 1)
    num_steps = config.learner.num_steps
    if "learner.num_steps" not in given:
        num_steps = max(round((budget - min_size) * ratio / batch_size * (1 + FINAL_PHASE)), 1)
    return {
        "replay.min_size": min_size,
        "replay.samples_per_insert": ratio,
        # Segments repeat a few steps of context, so all data need more room than the budget.
        "replay.capacity": min(budget + budget // 2 + 1_000, replay.capacity),
        "learner.num_steps": num_steps,
        "evaluation.interval": -(-num_steps // NUM_EVALUATIONS),
    }
