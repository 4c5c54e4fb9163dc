"""Prediction errors of a network by unroll depth, on trajectories it was not trained on."""

from collections import defaultdict

import numpy as np
import torch
from torch import Tensor

from mcts.base import BoolArray, FloatArray
from muzero.diagnosis.trajectories import Trajectories
from muzero.envs.actions import PLAIN, ActionArray, ActionSpec
from muzero.network.base import MuZeroNetwork, NetworkOutput
from muzero.network.row_actions import entropy
from muzero.report.diagnosis import DepthErrors, PolicyStatistics

OVERRULE_DISTANCE = 0.1
"""Continuous actions count as different above this mean distance, as a fraction of the range."""


@torch.inference_mode()
def unroll_errors(network: MuZeroNetwork, data: Trajectories, max_depth: int) -> list[DepthErrors]:
    """Unrolls the dynamics along the played actions from every position.

    Unrolls stop at the end of an episode. A network with chance codes follows its most likely
    code, so its errors include the randomness of the environment.

    Returns:
        The errors at depths 0 to `max_depth`, or to the greatest depth that the episodes reach.
    """
    found: list[dict[str, list[FloatArray]]] = [defaultdict(list) for _ in range(max_depth + 1)]
    for env in range(data.reward.shape[1]):
        root = _roots(network, data, env)
        latent, real_value = root.latent, network.value_support.decode(root.value_logits).numpy()
        action = as_tensor(data.action[:, env], network.spec.actions)
        time = np.arange(len(action))
        continues = ~data.ended[:, env] & (time < len(action) - 1)
        time = time[data.is_searched[:, env]]
        latent = latent[torch.from_numpy(time)]
        for depth, errors in enumerate(found):
            if depth > 0 and len(time) > 0:
                following, reward_logits, _ = network.step(latent, action[time])
                reward = network.reward(latent, reward_logits).numpy()
                errors["reward"].append(reward - data.reward[time, env])
                latent = following[torch.from_numpy(continues[time])]
                time = time[continues[time]] + 1
            if len(time) == 0:
                break
            policy, value_logits = (
                network.predict(latent)
                if depth
                else (root.policy_logits[time], root.value_logits[time])
            )
            value = network.value_support.decode(value_logits).numpy()
            errors["value"].append(value - data.returns[time, env])
            errors["drift"].append(value - real_value[time])
            differs = _differs(network, policy, data.legal[time, env], data.action[time, env])
            errors["policy"].append(differs.astype(np.float32))
    return [
        DepthErrors(
            depth=depth,
            reward_rmse=_rms(errors["reward"]) if depth > 0 else None,
            value_rmse=_rms(errors["value"]),
            value_drift=_rms(errors["drift"]),
            policy_error=float(np.concatenate(errors["policy"]).mean()),
        )
        for depth, errors in enumerate(found)
        if errors["value"]
    ]


@torch.inference_mode()
def policy_statistics(network: MuZeroNetwork, data: Trajectories) -> PolicyStatistics:
    """Compares the policy prior with the search, at the positions that offer a choice."""
    actions = network.spec.actions
    overruled, entropies = [], []
    for env in range(data.reward.shape[1]):
        legal = data.legal[:, env]
        has_choice = data.is_searched[:, env] & (actions.is_row | (legal.sum(1) > 1))
        policy = _roots(network, data, env).policy_logits
        overruled.append(_differs(network, policy, legal, data.action[:, env])[has_choice])
        if not actions.is_row:
            masked = policy.masked_fill(torch.tensor(~legal), -1e9)
            entropies.append(
                entropy(PLAIN, masked).numpy()[has_choice] / np.log(legal.sum(1)[has_choice])
            )
    if not sum(map(len, overruled)):
        raise ValueError("no position offered a choice of actions; play longer with steps=...")
    return PolicyStatistics(
        overrule_rate=float(np.concatenate(overruled).mean()),
        relative_entropy=float(np.concatenate(entropies).mean()) if entropies else None,
    )


def as_tensor(action: ActionArray, actions: ActionSpec) -> Tensor:
    """Converts actions to the dtype that `MuZeroNetwork.step` takes."""
    return torch.tensor(action, dtype=torch.float32 if actions.num_coordinates else torch.int64)


def _roots(network: MuZeroNetwork, data: Trajectories, env: int) -> NetworkOutput:
    return network.root(torch.tensor(data.observation[:, env]), torch.tensor(data.legal[:, env]))


def _differs(
    network: MuZeroNetwork, policy: Tensor, legal: BoolArray, played: ActionArray
) -> BoolArray:
    """Returns where the most likely action of `policy` is not the one that was played."""
    actions = network.spec.actions
    likely = actions.most_likely(policy.numpy(), legal)
    if actions.num_coordinates:
        return np.asarray(np.abs(likely - played).mean(1) / 2 > OVERRULE_DISTANCE)
    return np.asarray((likely != played).reshape(len(played), -1).any(1))


def _rms(parts: list[FloatArray]) -> float:
    return float(np.sqrt(np.square(np.concatenate(parts)).mean()))
