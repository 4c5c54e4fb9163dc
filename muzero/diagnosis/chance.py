"""Measures the afterstates and chance codes of a network, on trajectories it was not trained on."""

import numpy as np
import torch
from torch import Tensor

from muzero.diagnosis.trajectories import Trajectories
from muzero.network.chance import StochasticNetwork, nearest_code
from muzero.report.diagnosis import ChanceStatistics

FRAME_TOLERANCE = 0.3
"""A predicted frame counts as correct if no entry is off by more than this."""


@torch.inference_mode()
def chance_statistics(network: StochasticNetwork, data: Trajectories) -> ChanceStatistics | None:
    """Compares the model's steps with the real ones; None if no episode lasted two steps."""
    time, env = np.nonzero(~data.ended[:-1])
    if len(time) < 2:
        return None
    before, after = (torch.tensor(data.observation[at, env]).float() for at in (time, time + 1))

    def value(latent: Tensor) -> Tensor:
        return network.value_support.decode(network.predict(latent)[1])

    latent = network.represent(before)
    afterstate = network.afterstate(latent, torch.tensor(data.action[time, env]).long())
    chance_logits, qvalue_logits = network.predict_afterstate(afterstate)
    code = nearest_code(network.encode(before, after))
    following, _, _ = network.outcome(afterstate, code)
    guessed, _, _ = network.outcome(afterstate, nearest_code(chance_logits))
    real_value, usage = value(network.represent(after)), code.mean(0)
    returns = torch.tensor(data.returns[time, env])
    correct_frames = None
    if network.predicts_frames:
        error = (following - network.represent(after)).abs().amax(1)
        correct_frames = float((error <= FRAME_TOLERANCE).float().mean())
    return ChanceStatistics(
        afterstate_value_rmse=_rms(network.value_support.decode(qvalue_logits) - returns),
        code_entropy=float(-torch.special.xlogy(usage, usage).sum()),
        code_cross_entropy=float(-(code * chance_logits.log_softmax(1)).sum(1).mean()),
        drift_with_observed_code=_rms(value(following) - real_value),
        drift_with_likeliest_code=_rms(value(guessed) - real_value),
        correct_frames=correct_frames,
    )


def _rms(errors: Tensor) -> float:
    return float(errors.square().mean().sqrt())
