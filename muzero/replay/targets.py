"""Training targets from stored positions: n-step, lambda and off-policy returns, and unrolls.

A return is from the point of view of the player to move at its position. All signs come from the
signed discounts `turn * discount`, the same rule that the search uses for backups.

A transition with `turn == 0` enters a terminal state. Its return is just the reward, and the unroll
steps after it are absorbing (reward 0, value 0, no policy).

A position without an action is the final state of a truncated episode. A return that reaches it
stops early and bootstraps from its `root_value`. As an unroll step it has no target, since its
return would be that bootstrap value itself. The steps after it are unknown and fully masked.

Shapes: `C` rows in the circular buffer (row 0 follows row `C - 1`), `B` batch size, `K` unroll
steps, `A` actions.
"""

from typing import NamedTuple

import numpy as np
import numpy.typing as npt

from mcts.jit import compiled

FloatArray = npt.NDArray[np.float32]

_REAL, _ABSORBING, _UNKNOWN = 0, 1, 2


class Positions(NamedTuple):
    """Stored columns that targets are computed from, as defined in `Segment`."""

    reward: FloatArray
    """`[C]` reward for the acting player."""
    turn: npt.NDArray[np.int8]
    """`[C]` sign of the discount."""
    has_action: npt.NDArray[np.bool_]
    """`[C]` False at the final state of a truncated episode."""
    root_value: FloatArray
    """`[C]` search value for the player to move."""
    policy: FloatArray
    """`[C, A]` policy target."""
    has_policy: npt.NDArray[np.bool_]
    """`[C]` whether `policy` is a target."""


class Moves(NamedTuple):
    """Additional columns for V-trace and Retrace."""

    action: npt.NDArray[np.integer]
    """`[C]` action taken."""
    behaviour: FloatArray
    """`[C]` behaviour probability of the action; at most 0 if on-policy or unknown."""
    move_value: FloatArray
    """`[C]` TD error baseline: the root value (V-trace) or the action's Q-value (Retrace)."""


class UnrolledTargets(NamedTuple):
    """Targets for `B` positions and the `K` steps after each. Masks are 1.0 or 0.0."""

    row: npt.NDArray[np.int64]
    """`[B, K+1]` row of step k. After the episode ends, the row of its last real position."""
    reward: FloatArray
    """`[B, K]` reward of the transition from step k to k+1."""
    reward_mask: FloatArray
    """`[B, K]` mask of the reward loss."""
    value: FloatArray
    """`[B, K+1]` return, or only its reward part if the caller adds the bootstrap."""
    value_mask: FloatArray
    """`[B, K+1]` mask of the value loss."""
    policy: FloatArray
    """`[B, K+1, A]` policy target."""
    policy_mask: FloatArray
    """`[B, K+1]` 1.0 at real positions whose policy is a target."""
    real_action: npt.NDArray[np.bool_]
    """`[B, K]` whether step k is a real position, whose stored action was actually taken."""
    turn: FloatArray
    """`[B, K]` 1.0 where the same player moves again."""
    turn_mask: FloatArray
    """`[B, K]` 1.0 where the transition is real and does not end the game."""
    observation_mask: FloatArray
    """`[B, K]` 1.0 where step k+1 is a stored position."""
    bootstrap_row: npt.NDArray[np.int64]
    """`[B, K+1]` row that the n-step return bootstraps from; the step's own row if none."""
    bootstrap_discount: FloatArray
    """`[B, K+1]` product of the signed discounts up to the bootstrap; 0 if there is none."""


@compiled()
def n_step_return(positions, row, discount, td_steps):  # type: ignore[no-untyped-def]
    """Return `(discounted reward sum, bootstrap row, bootstrap discount)` for `row`.

    The n-step return is `rewards + bootstrap_discount * value(bootstrap row)`. The discount is 0 if
    a terminal state is reached.
    """
    num_rows = positions.reward.shape[0]
    rewards, product, at = 0.0, 1.0, row
    for _ in range(td_steps):
        if not positions.has_action[at]:
            break
        rewards += product * positions.reward[at]
        product *= positions.turn[at] * discount
        if product == 0.0:
            return rewards, row, 0.0
        at = (at + 1) % num_rows
    return rewards, at, product


@compiled()
def lambda_return(positions, row, discount, td_steps, td_lambda):  # type: ignore[no-untyped-def]
    """Compute the lambda return of `row` over `td_steps` steps, from stored root values.

    `G_t = u_t + d_t ((1 - lambda) v_{t+1} + lambda G_{t+1})`, with `G = v` after `td_steps` steps
    and at a truncation.
    """
    num_rows = positions.reward.shape[0]
    total, weight, at = 0.0, 1.0, row
    for _ in range(td_steps):
        if not positions.has_action[at]:
            break
        total += weight * positions.reward[at]
        weight *= positions.turn[at] * discount
        if weight == 0.0:
            return total
        at = (at + 1) % num_rows
        total += weight * (1.0 - td_lambda) * positions.root_value[at]
        weight *= td_lambda
    return total + weight * positions.root_value[at]


@compiled()
def corrected_return(positions, moves, row, discount, td_steps, td_lambda):  # type: ignore[no-untyped-def]
    """Compute the off-policy corrected return of `row`, with the stored policies as target.

    `G_t = v_t + r_t (u_t + d_t v_{t+1} - q_t) + d_t lambda r_t (G_{t+1} - v_{t+1})`, where `r =
    min(1, policy / behaviour)` and `q = moves.move_value`. With `q = v` this is V-trace (IMPALA,
    equation 1, with both clipping thresholds at 1). With the action's own value it is Retrace
    (Munos et al., 2016). Both equal the lambda return where reanalyze has not changed the policies
    and values.
    """
    num_rows = positions.reward.shape[0]
    total, weight, at = float(positions.root_value[row]), 1.0, row
    for _ in range(td_steps):
        if not positions.has_action[at]:
            break
        behaviour = moves.behaviour[at]
        if behaviour > 0.0 and positions.has_policy[at]:
            weight *= min(1.0, positions.policy[at, moves.action[at]] / behaviour)
        edge = positions.turn[at] * discount
        following = (at + 1) % num_rows
        value = positions.root_value[following] if edge != 0.0 else 0.0
        total += weight * (positions.reward[at] + edge * value - moves.move_value[at])
        weight *= edge * td_lambda
        if weight == 0.0:
            break
        at = following
    return total


@compiled()
def rows_from(positions, rows, length):  # type: ignore[no-untyped-def]
    """Return `[B, length]` consecutive rows from `rows` `[B]` on; -1 after an episode's end."""
    num_rows = positions.reward.shape[0]
    found = np.full((rows.shape[0], length), -1, np.int64)
    for sample in range(rows.shape[0]):
        at = rows[sample]
        for step in range(length):
            if not positions.has_action[at]:
                break
            found[sample, step] = at
            if positions.turn[at] == 0:
                break
            at = (at + 1) % num_rows
    return found


@compiled()
def value_targets(positions, rows, discount, td_steps, td_lambda, moves=None):  # type: ignore[no-untyped-def]
    """Return the value targets `[B]` of `rows`, bootstrapped from stored root values.

    If `moves` is given, the off-policy correction is applied.
    """
    value = np.empty(rows.shape[0], np.float32)
    for index in range(rows.shape[0]):
        if moves is None:
            value[index] = lambda_return(positions, rows[index], discount, td_steps, td_lambda)
        else:
            value[index] = corrected_return(
                positions, moves, rows[index], discount, td_steps, td_lambda
            )
    return value


@compiled()
def unroll_targets(  # type: ignore[no-untyped-def]
    positions,
    rows,
    num_unroll_steps,
    discount,
    td_steps,
    td_lambda,
    stored_bootstrap,
    moves=None,
    own_td_steps=None,
):
    """Return the `UnrolledTargets` of `rows` `[B]` and the steps that follow them.

    The `K + td_steps` rows after a sampled row must belong to its episode, unless the episode ends
    first.

    If `stored_bootstrap` is False, the value is only the reward part of the n-step return, and the
    caller adds `bootstrap_discount` times its own value of `bootstrap_row`. `td_lambda` must then
    be 1. If `moves` is given, the off-policy correction is applied. `own_td_steps` `[B]` optionally
    sets a horizon of at most `td_steps` for each sample.
    """
    num_samples, num_steps = rows.shape[0], num_unroll_steps
    num_rows, num_actions = positions.policy.shape
    row = np.empty((num_samples, num_steps + 1), np.int64)
    reward = np.zeros((num_samples, num_steps), np.float32)
    reward_mask = np.zeros((num_samples, num_steps), np.float32)
    value = np.zeros((num_samples, num_steps + 1), np.float32)
    value_mask = np.zeros((num_samples, num_steps + 1), np.float32)
    policy = np.zeros((num_samples, num_steps + 1, num_actions), np.float32)
    policy_mask = np.zeros((num_samples, num_steps + 1), np.float32)
    real_action = np.zeros((num_samples, num_steps), np.bool_)
    turn = np.zeros((num_samples, num_steps), np.float32)
    turn_mask = np.zeros((num_samples, num_steps), np.float32)
    observation_mask = np.zeros((num_samples, num_steps), np.float32)
    bootstrap_row = np.empty((num_samples, num_steps + 1), np.int64)
    bootstrap_discount = np.zeros((num_samples, num_steps + 1), np.float32)

    for sample in range(num_samples):
        at, kind = rows[sample], _REAL
        length = td_steps
        if own_td_steps is not None:
            length = own_td_steps[sample]
        for step in range(num_steps + 1):
            if kind == _REAL and not positions.has_action[at]:
                kind = _UNKNOWN
            row[sample, step] = at
            bootstrap_row[sample, step] = at
            if kind == _REAL:
                if moves is not None:
                    value[sample, step] = corrected_return(
                        positions, moves, at, discount, length, td_lambda
                    )
                elif td_lambda == 1.0:
                    rewards, last, product = n_step_return(positions, at, discount, length)
                    bootstrap_row[sample, step] = last
                    bootstrap_discount[sample, step] = product
                    if stored_bootstrap:
                        rewards += product * positions.root_value[last]
                    value[sample, step] = rewards
                else:
                    value[sample, step] = lambda_return(positions, at, discount, length, td_lambda)
                if positions.has_policy[at]:
                    # Assigning the whole row would add three seconds of compilation.
                    for action in range(num_actions):
                        policy[sample, step, action] = positions.policy[at, action]
                    policy_mask[sample, step] = 1.0
            if kind != _UNKNOWN:
                value_mask[sample, step] = 1.0
            if step == num_steps:
                break
            if kind != _UNKNOWN:
                reward_mask[sample, step] = 1.0
            if kind == _REAL:
                real_action[sample, step] = True
                reward[sample, step] = positions.reward[at]
                if positions.turn[at] == 0:
                    kind = _ABSORBING
                else:
                    turn[sample, step] = 1.0 if positions.turn[at] > 0 else 0.0
                    turn_mask[sample, step] = 1.0
                    observation_mask[sample, step] = 1.0
                    at = (at + 1) % num_rows
    return UnrolledTargets(
        row,
        reward,
        reward_mask,
        value,
        value_mask,
        policy,
        policy_mask,
        real_action,
        turn,
        turn_mask,
        observation_mask,
        bootstrap_row,
        bootstrap_discount,
    )
