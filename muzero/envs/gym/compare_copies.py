"""Compares the steps of a Gymnasium environment with those of its copies."""

from typing import Any

import numpy as np

from muzero.envs.copy_failures import CopyGuard, copy_error
from muzero.envs.global_generators import global_generators_restored
from muzero.envs.gym.adapter import Row
from muzero.envs.gym.copies import derived_key
from muzero.envs.gym.rules import GymRules, Outcome, StepResult

SPOT_CHECK_INTERVAL = 16
"""Mean number of real steps between two spot checks."""
SPOT_CHECK_TOLERANCE = 1e-3
"""Wider than at startup, so that a rare rounding error in a physics engine does not end a run."""


def spot_checked_step(rules: GymRules, guard: CopyGuard, real: Row, action: Any) -> StepResult:
    """Steps `real`, and now and then compares the result with that of a copy.

    This covers the states that only a trained agent reaches. It changes no generator and keeps no
    state, so a run with correct copies is the same with and without it.

    Raises:
        ValueError: The copy fails or behaves differently, and `guard` does not tolerate that.
    """
    running = real.running()
    if derived_key(*running.position) % SPOT_CHECK_INTERVAL:
        return real.step(action)
    with guard.catching(), global_generators_restored():
        state = rules.copy(running)
        num_generators = rules.num_generators(real.env)
        copied = rules.step(state, action, state.key, like=real.env)
    result = real.step(action)
    if guard.failure:
        return result

    found = difference(rules.outcome(state, result), copied, SPOT_CHECK_TOLERANCE)
    with guard.catching():
        # A generator that is created on its first use, like a space's, is missing in the copy.
        if found and rules.num_generators(real.env) == num_generators:
            seed, step = running.position
            raise unlike_original(rules, f"{found} at step {step} of the episode with seed {seed}")
    return result


def difference(original: Outcome, copy: Outcome, tolerance: float = 1e-6) -> str | None:
    """Describes how two outcomes differ by more than rounding errors, if they do."""
    if original.truncated:  # copies ignore time limits
        return None
    if (original.state is None) != (copy.state is None) or copy.truncated:
        return "the end of the episode in only one of them"
    if not np.isclose(original.reward, copy.reward, atol=tolerance):
        return f"the reward {copy.reward:g} instead of {original.reward:g}"
    if original.state is None or copy.state is None:
        return None
    if original.turn != copy.turn:
        return "a different player to move"
    expected, found = (np.asarray(each.frame, np.float64) for each in (original.state, copy.state))
    if not np.allclose(expected, found, atol=tolerance):
        return "a different observation"
    if not np.array_equal(original.state.legal, copy.state.legal):  # type: ignore[arg-type]
        return "different legal actions"
    return None


def unlike_original(rules: GymRules, found: str) -> ValueError:
    """Returns the error for a `difference`."""
    return copy_error(
        f"a copy of {rules.spec.name} made with {rules.copier.method} does not behave like the "
        f"original: the same action gave {found}"
    )
