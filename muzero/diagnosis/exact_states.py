"""Measures the transition of `algorithm=muzero` on trajectories that it was not trained on."""

from typing import Any

import numpy as np
import torch

from muzero.diagnosis.trajectories import Trajectories
from muzero.diagnosis.unroll_errors import as_tensor
from muzero.network.changes.base import ChangesNetwork
from muzero.network.transition import is_exact


@torch.inference_mode()
def exact_states(network: ChangesNetwork[Any, Any], data: Trajectories) -> float | None:
    """Returns the fraction of exactly predicted next states; None if no episode had two steps."""
    found: list[bool] = []
    for env in range(data.ended.shape[1]):
        time = np.flatnonzero(data.is_searched[:-1, env] & ~data.ended[:-1, env])
        if len(time) == 0:
            continue
        state, player = network.observe(torch.tensor(data.observation[time, env]))
        action = as_tensor(data.action[time, env], network.spec.actions)
        predicted = network.transition.outcome(network.transition(state, player, action))

        following, _ = network.observe(torch.tensor(data.observation[time + 1, env]))
        real = network.hand_over(following, torch.tensor(data.passes[time, env]).long())
        found += is_exact(predicted.state, real).tolist()
    return float(np.mean(found)) if found else None
