"""Turns the measurements of a diagnosis into a statement of what limits the agent."""

import math

from muzero.report.diagnosis import Diagnosis, Score

SIGNIFICANCE = 2.0
"""Standard errors by which two scores must differ."""
COLLAPSED_ENTROPY, COLLAPSED_OVERRULE_RATE = 0.15, 0.02
COLLAPSED_CODE_ENTROPY, FEW_CORRECT_FRAMES = 0.05, 0.9
LOW_CORRELATION = 0.5
"""Below this, an estimate explains less than a quarter of the differences between actions."""


def verdict(diagnosis: Diagnosis) -> list[str]:
    """Returns one sentence on what search gains, and one on the most likely limit."""
    base, *searched = diagnosis.scores
    deepest = searched[-1]
    change = _z_score(deepest, base)
    effect = "helps" if change > SIGNIFICANCE else "makes no measurable difference"
    if change < -SIGNIFICANCE:
        effect = "hurts"
    return [
        f"Search {effect}: {deepest.mean:.4g} with {deepest.simulations} simulations against "
        f"{base.mean:.4g} without search.",
        _chance(diagnosis)
        or _too_deep(diagnosis)
        or _limit(diagnosis, search_helps=change > SIGNIFICANCE),
    ]


def _chance(diagnosis: Diagnosis) -> str | None:
    chance = diagnosis.chance
    if chance is None:
        return None
    if chance.correct_frames is not None and chance.correct_frames < FEW_CORRECT_FRAMES:
        return (
            f"The limit is the dynamics: only {chance.correct_frames:.0%} of the predicted frames "
            "are correct, and the search prefers the errors. Train longer, raise "
            "network.transition_size, or use search.dynamics=rules."
        )
    if chance.code_entropy < COLLAPSED_CODE_ENTROPY:
        return (
            "All moves get the same chance code, so the model is deterministic. If the environment "
            "is too, set network.num_chance_codes=0; otherwise this is the limit."
        )
    return None


def _too_deep(diagnosis: Diagnosis) -> str | None:
    best = max(diagnosis.scores, key=lambda score: score.mean)
    if not diagnosis.searches_beyond_unroll or _z_score(best, diagnosis.scores[-1]) <= SIGNIFICANCE:
        return None
    return (
        "The limit is the depth of the model: the score falls with more simulations, which can go "
        "deeper than it was trained to unroll. Set search.max_depth to learner.num_unroll_steps, "
        "or train with a longer unroll."
    )


def _limit(diagnosis: Diagnosis, *, search_helps: bool) -> str:
    policy, values = diagnosis.policy, diagnosis.action_values
    if (
        policy.relative_entropy is not None
        and policy.relative_entropy < COLLAPSED_ENTROPY
        and policy.overrule_rate < COLLAPSED_OVERRULE_RATE
    ):
        return (
            "Unless the task is solved, the limit is the policy: its entropy has collapsed and "
            "the search cannot overrule it. Lower reanalyze.prior_weight or search.value_scale."
        )
    if values is not None and _is_low(values.model_vs_one_step):
        return (
            "The limit is the dynamics: the model ranks actions differently from a real step "
            "followed by the same value function. Train longer, use a deeper or convolutional "
            "network, or set learner.latent_loss_weight."
        )
    if values is not None and _is_low(values.one_step_vs_rollout) and not search_helps:
        return (
            "Unless the task is solved, the limit is the value function: even after a real step "
            "it does not predict which action leads to the higher return. Collect more data, "
            "use reanalyze=sampled, or lower targets.discount."
        )
    if search_helps:
        return (
            "The policy lags behind its search. More training, or more simulations at "
            "evaluation, should raise the score."
        )
    return (
        "No fault was found in the model. Unless the task is solved, the limit is probably "
        "exploration: collect more data, or set selfplay.epsilon."
    )


def _is_low(correlation: float | None) -> bool:
    return correlation is not None and correlation < LOW_CORRELATION


def _z_score(first: Score, second: Score) -> float:
    error = math.hypot(first.standard_error, second.standard_error)
    return (first.mean - second.mean) / max(error, 1e-9)
