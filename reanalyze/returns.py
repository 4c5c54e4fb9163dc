"""Recomputes the values of stored episodes, and from those their lambda-returns.

This needs one evaluation per position and no model, so it carries the learning where the model
cannot be exact. As in Daley and Amato (2019), the returns go to a small pool that is renewed
continually. Written to a large buffer, they would be stale again before they were sampled.

Shapes: `n` positions, `A` actions, `*O` observation shape.
"""

import zlib
from typing import Any, NamedTuple

import numpy as np
import numpy.typing as npt
import torch

from mcts import RootOutput, Search, draw_noise, run
from mcts.base import ROOT_INDEX, BoolArray, FloatArray
from muzero.config.replay import ReanalyzeConfig, TargetsConfig
from muzero.envs.seats import masked_softmax
from muzero.inference.entity_models import LearnedModel
from muzero.layouts.base import Layout
from muzero.network.base import LEAST_LEGAL_LOGIT
from muzero.network.changes.scalar import stored_reading
from muzero.replay.imagined import Records, imagined_dtype
from muzero.replay.storage import RootPositions
from muzero.replay.targets import Positions, value_targets
from reanalyze.improvement import Improvement


class _Evaluated(NamedTuple):
    """What the network, and any search, find in `n` positions."""

    state: FloatArray
    """As the pool stores it."""
    legal: BoolArray
    """`[n, A]`, like the remaining fields."""
    logits: FloatArray
    qvalues: FloatArray


def refresh_returns(
    model: LearnedModel,
    positions: RootPositions,
    config: ReanalyzeConfig,
    targets: TargetsConfig,
    search: Search | None = None,
) -> Records:
    """Returns the positions whose moves are complete, with the targets of Peng's Q(lambda).

    Args:
        search: For a model with learned states. It improves the Q-values of every position.
    """
    moves = positions.moves
    assert moves is not None
    size = model.batch_size if search is None else config.batch_size
    parts = [
        _evaluate(model, positions.observation[i : i + size], positions.legal[i : i + size], search)
        for i in range(0, len(positions.legal), size)
    ]
    state, legal, prior, qvalues = map(np.concatenate, zip(*parts, strict=True))

    best = np.where(legal, qvalues, -np.inf).max(1)
    logits = Improvement.of(config, best).logits(prior, qvalues)
    policy = masked_softmax(logits, legal).astype(np.float32)
    value = (policy * qvalues).sum(1)

    rows = np.flatnonzero(moves.is_complete)
    stored = Positions(
        moves.reward, moves.turn, moves.is_complete, value, policy, moves.is_complete
    )
    returns = value_targets(stored, rows, targets.gamma, targets.td_steps, targets.td_lambda)
    regret = value[rows] - qvalues[rows, moves.action[rows]]

    records = np.zeros(len(rows), imagined_dtype(Layout.of(model.spec), model.spec.num_actions))
    records["state"] = state[rows]
    records["legal"] = legal[rows]
    records["policy"] = policy[rows]
    records["value"] = returns + regret  # of the policy, and not of an exploratory action
    records["weight"] = 1.0
    records["is_real"] = 1.0
    records["action"] = moves.action[rows]
    records["action_return"] = returns
    records["reward"] = moves.reward[rows]
    records["continues"] = moves.turn[rows] != 0
    records["is_followed"][:-1] = records["continues"][:-1] * (np.diff(rows) == 1)
    return records


def _evaluate(
    model: LearnedModel, observation: npt.NDArray[Any], legal: BoolArray, search: Search | None
) -> _Evaluated:
    """Evaluates as many observations `[n, *O]` as the model has trees, or fewer."""
    model.roots(observation)
    rows = np.arange(len(observation))
    latent = model.read_nodes(rows, np.full_like(rows, ROOT_INDEX)).copy()
    reading = stored_reading(torch.from_numpy(latent), model.spec.num_actions)
    logits = reading.policy.contiguous().numpy()
    qvalues = (reading.value + reading.advantage).numpy()

    # The final state of a truncated episode has no stored mask, so it gets the predicted one.
    threshold = reading.legal.amax(1, keepdim=True).clamp(max=LEAST_LEGAL_LOGIT)
    legal = np.where(legal.any(1, keepdims=True), legal, (reading.legal >= threshold).numpy())
    if search is None:
        return _Evaluated(latent[:, : Layout.of(model.spec).size], legal, logits, qvalues)

    # The observations distinguish the leases that are searched with the same weights.
    rng = np.random.default_rng([model.version, zlib.crc32(observation[:8].tobytes())])
    root = RootOutput(logits, reading.value[:, 0].contiguous().numpy())
    output = run(search, model, root, legal, draw_noise(search.settings, legal, rng))
    return _Evaluated(
        observation, legal, logits, _completed(output.qvalues, output.visits > 0, qvalues)
    )


def _completed(searched: FloatArray, is_visited: BoolArray, predicted: FloatArray) -> FloatArray:
    """Returns Q-values `[n, A]`. Unvisited actions get the mean correction of the visited ones."""
    correction = (searched - predicted).mean(1, where=is_visited, keepdims=True)
    return np.where(is_visited, searched, predicted + correction)
