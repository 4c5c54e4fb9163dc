"""The schedule and the presets that suit a budget of environment steps."""

from collections.abc import Collection

from muzero.config.schema import Config
from muzero.envs.base import EnvSpec
from muzero.layouts.base import Effort
from muzero.train.resolve.command import Command

OPT_OUTS = ("experiment", "debug", "reanalyze")
"""Groups that state how to train, so that the budget only ends data collection."""
NUM_EVALUATIONS = 4
MOST_VIEWED_PLANES = 16
"""The size of an egocentric view grows with the square of the number of planes."""


MUZERO_EFFORT = Effort(0.5, 8.0, 2_200)
MUZERO_BUDGET = 20_000
"""Above that budget, the learner steps of `algorithm=muzero` grow with its square root."""


def fit_muzero_budget(command: Command, effort: Effort = MUZERO_EFFORT) -> Command:
    """Adds the schedule of `algorithm=muzero`, if the command has a budget of steps."""
    config, given = command.config, command.given
    budget = config.replay.max_env_steps
    if budget is None or budget < 1 or "debug" in given:
        return command
    steps = round(effort.learner_steps * max(budget / MUZERO_BUDGET, 1.0) ** 0.5)
    settings = schedule(config, budget, given, effort._replace(learner_steps=steps))
    return command.insist(settings, f"the budget is {budget:,} steps")


def reanalyze_share(config: Config, searches_per_sample: float) -> float:
    """Returns the `reanalyze.max_share` that searches this many positions per learner sample."""
    searches = searches_per_sample * config.replay.samples_per_insert
    return round(searches / (1.0 + searches), 4)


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
    given: Collection[str],
    effort: Effort,
    *,
    history: int = 1,
) -> dict[str, object]:
    """Returns the replay and learner settings that depend on the size of the budget.

    Args:
        history: The most frames that a later choice may stack.
    """
    batch_size, replay = config.learner.batch_size, config.replay
    min_size, ratio = replay.min_size, replay.samples_per_insert
    if "replay.min_size" not in given:
        min_size = min(min_size, max(budget // 10, batch_size))
    if "replay.samples_per_insert" not in given:
        affordable = effort.learner_steps * batch_size / budget
        ratio = round(min(max(affordable, effort.min_ratio), effort.max_ratio), 1)
    num_steps = config.learner.num_steps
    if "learner.num_steps" not in given:
        num_samples = (budget - min_size) * ratio
        num_steps = max(round(num_samples / batch_size * (1 + effort.final_phase)), 1)
    return {
        "replay.min_size": min_size,
        "replay.samples_per_insert": ratio,
        "replay.capacity": min(_room_for(config, budget, history), replay.capacity),
        "learner.num_steps": num_steps,
        "evaluation.interval": -(-num_steps // NUM_EVALUATIONS),
    }


def _room_for(config: Config, budget: int, history: int) -> int:
    """Returns a capacity for all steps of the budget, and the context that each segment repeats."""
    before = max(config.env.num_stacked_frames, history) - 1
    context = budget * (before + config.segment_tail) // config.selfplay.segment_length
    return budget + max(context, budget // 2) + 1_000  # truncated episodes add a state each
