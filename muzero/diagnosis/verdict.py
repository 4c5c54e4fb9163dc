"""Turns the measurements of a diagnosis into a statement of what limits the agent."""

import math
from typing import NamedTuple

from muzero.report.diagnosis import Diagnosis, Score

SIGNIFICANCE = 2.0
"""Standard errors by which two scores must differ."""
COLLAPSED_ENTROPY, COLLAPSED_OVERRULE_RATE = 0.15, 0.02
COLLAPSED_CODE_ENTROPY, FEW_CORRECT_FRAMES = 0.05, 0.9
LOW_CORRELATION = 0.5
"""Below this, an estimate explains less than a quarter of the differences between actions."""


class Advice(NamedTuple):
    """What to try against each limit, with settings that the model uses."""

    depth: str
    policy: str | None
    """None if the policy is greedy by design."""
    dynamics: str
    values: str
    exploration: str


_LATENT = Advice(
    depth="Set search.max_depth to learner.num_unroll_steps, or train with a longer unroll.",
    policy="Lower search.value_scale, or with reanalyze, reanalyze.prior_weight.",
    dynamics="Train longer, use a deeper or convolutional network, or set "
    "learner.latent_loss_weight.",
    values="Collect more data, use reanalyze=sampled, or lower targets.discount.",
    exploration="collect more data, or set selfplay.epsilon.",
)
ADVICE = {
    "latent": _LATENT,
    "muzero": _LATENT._replace(
        policy="Lower search.value_scale.",
        dynamics="Train longer, or use network.size=large.",
        values="Collect more data, or lower targets.discount.",
    ),
    "action_values": Advice(
        depth="Set search.max_depth=1.",
        policy=None,
        dynamics="Train longer, raise replay.samples_per_insert, or use network.size=large.",
        values="Collect more data, raise targets.td_steps, or lower targets.discount.",
        exploration="collect more data, or raise selfplay.held_action_rate.",
    ),
}
"""By `Diagnosis.model`."""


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
            "is too, set network.transition=latent; otherwise this is the limit."
        )
    return None


def _too_deep(diagnosis: Diagnosis) -> str | None:
    best = max(diagnosis.scores, key=lambda score: score.mean)
    if not diagnosis.searches_beyond_unroll or _z_score(best, diagnosis.scores[-1]) <= SIGNIFICANCE:
        return None
    return (
        "The limit is the depth of the model: the score falls with more simulations, which can go "
        f"deeper than it was trained to unroll. {ADVICE[diagnosis.model].depth}"
    )


def _limit(diagnosis: Diagnosis, *, search_helps: bool) -> str:
    policy, values, advice = diagnosis.policy, diagnosis.action_values, ADVICE[diagnosis.model]
    if (
        advice.policy is not None
        and policy.relative_entropy is not None
        and policy.relative_entropy < COLLAPSED_ENTROPY
        and policy.overrule_rate < COLLAPSED_OVERRULE_RATE
    ):
        return (
            "Unless the task is solved, the limit is the policy: its entropy has collapsed and "
            f"the search cannot overrule it. {advice.policy}"
        )
    if values is not None and _is_low(values.model_vs_one_step):
        limit = "the dynamics: the model ranks"
        if diagnosis.model == "action_values":
            limit = "the fit of the Q-values: they rank"
        return (
            f"The limit is {limit} actions differently from a real step followed by the same "
            f"value function. {advice.dynamics}"
        )
    if values is not None and _is_low(values.one_step_vs_rollout) and not search_helps:
        return (
            "Unless the task is solved, the limit is the value function: even after a real step "
            f"it does not predict which action leads to the higher return. {advice.values}"
        )
    if search_helps:
        return (
            "The policy lags behind its search. More training, or more simulations at "
            "evaluation, should raise the score."
        )
    return (
        "No fault was found in the model. Unless the task is solved, the limit is probably "
        f"exploration: {advice.exploration}"
    )


def _is_low(correlation: float | None) -> bool:
    return correlation is not None and correlation < LOW_CORRELATION


def _z_score(first: Score, second: Score) -> float:
    error = math.hypot(first.standard_error, second.standard_error)
    return (first.mean - second.mean) / max(error, 1e-9)
