"""Predicted action values against measured ones, including actions the agent did not take.

Each candidate action is played in a copy of the environment, and the agent then continues.
Shapes: `B` environments, `N` positions, `C` candidate actions per position.
"""

import numpy as np
import torch

from mcts.base import BoolArray, FloatArray
from muzero.diagnosis.trajectories import Player, Snapshot, Transition, discounted_returns
from muzero.diagnosis.unroll_errors import as_tensor
from muzero.envs.actions import ActionArray
from muzero.network.base import MuZeroNetwork
from muzero.report.diagnosis import ActionValues

MAX_CANDIDATES = 5
MAX_HORIZON = 50
"""Steps of a rollout, after which the network's value stands in for the rest."""


def action_values(
    network: MuZeroNetwork, player: Player, snapshots: list[Snapshot], rng: np.random.Generator
) -> ActionValues:
    """Compares three estimates of Q: the learned model's, a real step's and a real rollout's.

    Raises:
        ValueError: If the environment cannot be restored to a snapshot.
    """
    estimates, masks = [], []
    for snapshot in snapshots:
        player.restore(snapshot)
        candidates, is_valid = _candidates(player, rng)
        columns = []
        for action in candidates:
            player.restore(snapshot)
            predicted = _predicted(network, player, action)
            transitions: list[Transition] = []
            ended = np.zeros(len(action), np.bool_)
            while len(transitions) < MAX_HORIZON and not ended.all():
                transitions.append(player.step(player.choose() if transitions else action))
                ended |= transitions[-1].ended
            one_step = discounted_returns(transitions[:1])[0]
            columns.append((predicted, one_step, discounted_returns(transitions)[0]))
        estimates.append(np.transpose(columns, (1, 2, 0)))
        masks.append(is_valid)
    predicted, one_step, rollout = np.concatenate(estimates, axis=1)
    return summarize(predicted, one_step, rollout, np.concatenate(masks))


def summarize(
    predicted: FloatArray, one_step: FloatArray, rollout: FloatArray, is_valid: BoolArray
) -> ActionValues:
    """Reduces `[N, C]` estimates to statistics; candidate 0 is the agent's own action."""
    error, is_other = predicted - rollout, is_valid.copy()
    is_other[:, 0] = False

    def advantages(values: FloatArray) -> FloatArray:
        mean = (values * is_valid).sum(1, keepdims=True) / is_valid.sum(1, keepdims=True)
        return np.asarray((values - mean)[is_valid])

    def correlation(first: FloatArray, second: FloatArray) -> float | None:
        first, second = advantages(first), advantages(second)
        norm = np.linalg.norm(first) * np.linalg.norm(second)
        return float(first @ second / norm) if norm > 1e-9 else None

    return ActionValues(
        num_positions=len(predicted),
        model_vs_rollout=correlation(predicted, rollout),
        model_vs_one_step=correlation(predicted, one_step),
        one_step_vs_rollout=correlation(one_step, rollout),
        taken_bias=float(error[:, 0].mean()),
        untaken_bias=float(error[is_other].mean()) if is_other.any() else None,
    )


def _candidates(player: Player, rng: np.random.Generator) -> tuple[list[ActionArray], BoolArray]:
    """Returns the agent's actions followed by random others, and `[B, C]` which are distinct."""
    spec, legal, own = player.env.spec, player.legal, player.choose()
    if spec.actions.is_row:
        others = [spec.actions.random_moves(legal, rng) for _ in range(MAX_CANDIDATES - 1)]
        return [own, *others], np.ones((len(own), MAX_CANDIDATES), np.bool_)
    keys = np.where(legal, rng.random(legal.shape), 2.0)
    keys[np.arange(len(own)), own] = -1.0
    order = np.argsort(keys, axis=1)[:, :MAX_CANDIDATES]
    is_valid = np.take_along_axis(legal, order, axis=1)
    return list(np.where(is_valid, order, own[:, None]).astype(own.dtype).T), is_valid


@torch.inference_mode()
def _predicted(network: MuZeroNetwork, player: Player, action: ActionArray) -> FloatArray:
    """Returns the `[B]` Q-values that one step of the learned model gives."""
    latent = network.root(torch.tensor(player.observation), torch.tensor(player.legal)).latent
    taken = as_tensor(action, network.spec.actions)
    return network.action_value(latent, taken, player.discount).numpy()
