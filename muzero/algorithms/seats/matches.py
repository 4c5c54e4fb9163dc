"""Mean returns in games with seats, with their standard errors.

Shapes: `N` deals, `P` seats, `B` games at once, `A` actions.
"""

from collections import Counter
from collections.abc import Callable, Sequence
from typing import Any

import numpy as np
import numpy.typing as npt

from muzero.envs.base import BatchedEnv, BoolArray
from muzero.envs.seats import SeatBatch, sample_actions
from muzero.evaluation.patience import UNLIMITED, Patience
from muzero.evaluation.progress import note_games

Policy = Callable[[npt.NDArray[Any], BoolArray], npt.NDArray[Any]]
"""Maps frames and legal actions to the weights `[B, A]` of the actions. It never sees a state."""


def uniform(frame: npt.NDArray[Any], legal: BoolArray) -> BoolArray:
    """The policy of random play."""
    return legal


def play_deals(
    env: BatchedEnv,
    policies: Sequence[Policy],
    num_deals: int,
    seed: int,
    ends: Counter[str] | None = None,
    patience: Patience = UNLIMITED,
) -> npt.NDArray[np.float64]:
    """Returns the returns `[N, P]` with one policy per seat. Equal seeds give equal deals.

    Args:
        ends: Counts the games that were `truncated`, and those of them `at_step_limit`.
        patience: Truncates games that neither end nor have any rewards.
    """
    assert isinstance(env, SeatBatch)
    ends = Counter() if ends is None else ends
    rng, rounds = np.random.default_rng(seed), []
    for first in range(0, num_deals, env.batch_size):
        step = env.reset(seed + first)
        returns = np.zeros((env.batch_size, len(policies)))
        is_running = np.arange(env.batch_size) < num_deals - first
        moves = last_event = 0
        while num_running := int(is_running.sum()):
            note_games(min(first + env.batch_size, num_deals) - num_running, num_deals, moves)
            if patience.gives_up(num_running, moves, last_event):
                ends["truncated"] += num_running
                break

            weights = step.legal.astype(np.float32)
            for seat, policy in enumerate(policies):
                if (rows := is_running & (step.to_play == seat)).any():
                    weights[rows] = policy(step.frame[rows], step.legal[rows])
            step = env.step(sample_actions(weights, rng))
            assert step.seat_rewards is not None
            returns[is_running] += step.seat_rewards[is_running]
            ends["truncated"] += int((is_running & step.truncated).sum())
            ends["at_step_limit"] += int((is_running & env.at_limit).sum())
            moves += 1
            has_ended = step.terminated | step.truncated
            if (is_running & (has_ended | step.seat_rewards.any(axis=1))).any():
                last_event = moves
            is_running &= ~has_ended
        rounds.append(returns)
    return np.concatenate(rounds)[:num_deals]


def rotate(
    env: BatchedEnv,
    agent: Policy,
    opponent: Policy,
    num_deals: int,
    seed: int,
    ends: Counter[str] | None = None,
    patience: Patience = UNLIMITED,
) -> npt.NDArray[np.float64]:
    """Returns the agent's returns `[N, P]` in each seat, while the opponent has all the others."""
    seats = range(env.spec.num_seats)
    tables = ([agent if other == seat else opponent for other in seats] for seat in seats)
    own = [
        play_deals(env, table, num_deals, seed, ends, patience)[:, seat]
        for seat, table in enumerate(tables)
    ]
    return np.stack(own, axis=1)


def summarize(returns: npt.NDArray[np.float64]) -> dict[str, Any]:
    """Returns the statistics of returns `[N, P]`. Only the deals are independent samples."""
    by_deal = returns.mean(axis=1)
    error = by_deal.std(ddof=1) / len(by_deal) ** 0.5 if len(by_deal) > 1 else 0.0
    return {
        "deals": len(by_deal),
        "mean_return": float(by_deal.mean()),
        "standard_error": float(error),
        "return_by_seat": returns.mean(axis=0).tolist(),
    }
