"""Recomputes the values of stored episodes, and from those their lambda-returns.

This needs one evaluation per position and no model, so it carries the learning where the model
cannot be exact. As in Daley and Amato (2019), the returns go to a small pool that is renewed
continually. Written to a large buffer, they would be stale again before they were sampled.

Shapes: `n` positions, `A` actions, `L` latent size.
"""

import numpy as np
import torch

from mcts.base import ROOT_INDEX, FloatArray
from muzero.config.replay import ReanalyzeConfig, TargetsConfig
from muzero.envs.seats import masked_softmax
from muzero.inference.entity_models import LearnedModel
from muzero.network.base import LEAST_LEGAL_LOGIT
from muzero.network.changes.scalar import stored_reading
from muzero.replay.imagined import Records, imagined_dtype
from muzero.replay.storage import RootPositions
from muzero.replay.targets import Positions, value_targets
from reanalyze.improvement import Improvement


def refresh_returns(
    model: LearnedModel, positions: RootPositions, config: ReanalyzeConfig, targets: TargetsConfig
) -> Records:
    """Returns the positions whose moves are complete, with the targets of Peng's Q(lambda)."""
    moves = positions.moves
    entities = model.spec.entities
    assert moves is not None and entities is not None
    latent = _latents(model, positions)
    reading = stored_reading(torch.from_numpy(latent), model.spec.num_actions)
    qvalues = (reading.value + reading.advantage).numpy()

    # The final state of a truncated episode has no stored mask, so it gets the predicted one.
    threshold = reading.legal.amax(1, keepdim=True).clamp(max=LEAST_LEGAL_LOGIT)
    predicted = (reading.legal >= threshold).numpy()
    legal = np.where(positions.legal.any(1, keepdims=True), positions.legal, predicted)
    best = np.where(legal, qvalues, -np.inf).max(1)
    logits = Improvement.of(config, best).logits(reading.policy.numpy(), qvalues)
    policy = masked_softmax(logits, legal).astype(np.float32)
    value = (policy * qvalues).sum(1)

    rows = np.flatnonzero(moves.is_complete)
    stored = Positions(
        moves.reward, moves.turn, moves.is_complete, value, policy, moves.is_complete
    )
    returns = value_targets(stored, rows, targets.gamma, targets.td_steps, targets.td_lambda)
    regret = value[rows] - qvalues[rows, moves.action[rows]]

    records = np.zeros(len(rows), imagined_dtype(entities, model.spec.num_actions))
    records["state"] = latent[rows, : entities.size]
    records["legal"] = legal[rows]
    records["policy"] = policy[rows]
    records["value"] = returns + regret  # of the policy, and not of an exploratory action
    records["weight"] = 1.0
    records["is_real"] = 1.0
    records["action"] = moves.action[rows]
    records["action_return"] = returns
    return records


def _latents(model: LearnedModel, positions: RootPositions) -> FloatArray:
    """Returns the latents `[n, L]`, which hold the states and the network's reading of them."""
    latents = []
    for first in range(0, len(positions.legal), model.batch_size):
        observation = positions.observation[first : first + model.batch_size]
        model.roots(observation)
        rows = np.arange(len(observation))
        latents.append(model.read_nodes(rows, np.full_like(rows, ROOT_INDEX)))
    return np.concatenate(latents)
