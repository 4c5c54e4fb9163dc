"""The CPU evaluator of an `ActionValueNetwork`."""

from collections.abc import Mapping

import numpy as np
import torch
from torch import Tensor

from muzero.accel.interface import Answer, Rows, RowsOfActions
from muzero.algorithms.action_values.kernels.critics import mean
from muzero.algorithms.action_values.kernels.network import FusedActionValues, has_fused_form
from muzero.algorithms.action_values.network import SEARCH_TRUST, ActionValueNetwork
from muzero.inference.evaluators import ModuleEvaluator
from muzero.inference.masks import split_mask


class ActionValueEvaluator(ModuleEvaluator):
    """Runs the encoder and any embedding as PyTorch modules, and the MLPs as kernels."""

    _network: ActionValueNetwork

    def __init__(self, network: ActionValueNetwork) -> None:
        super().__init__(network, torch.device("cpu"), torch.float32)
        self._fused = FusedActionValues(self._network)

    def load(self, state: Mapping[str, Tensor]) -> None:
        """Loads the state dict of a training network."""
        if self._network.embedding is None and not self._network.encoder.state_dict():
            self._network.load_state_dict(state)  # there is nothing to fold
        else:
            super().load(state)

    @torch.inference_mode()
    @np.errstate(all="ignore")
    def initial(self, observation: Tensor, slab: Tensor, rows: Rows | None) -> Answer:
        """Evaluates observations, and stores their latents if `rows` is given."""
        network, fused = self._network, self._fused
        observation, mask = split_mask(network.spec, observation)
        legal = None if mask is None else mask.numpy()
        if network.embedding is None:
            latent = fused.latent(network.encoder(observation).numpy(), legal)
        else:
            latent = network.represent(observation, mask).numpy()
        if rows is not None:
            slab.numpy()[rows.target] = latent
        if legal is not None and fused.masks is None:
            legal = np.zeros_like(legal)  # as in `ActionValueNetwork.root`
        policy, value = fused.critic.predict(latent, legal)
        return Answer(policy, fused.unit * fused.unscaled(value), None, None)

    @np.errstate(all="ignore")
    def recurrent(self, slab: Tensor, rows: Rows) -> Answer:
        """Steps from `rows.source` to `rows.target`."""
        fused, critic, latents = self._fused, self._fused.critic, slab.numpy()
        latent = latents[rows.source]
        action = critic.encode(
            rows.numbers.numpy() if isinstance(rows, RowsOfActions) else rows.action
        )
        following, reward, continues = fused.imagine(latent, action)
        latents[rows.target] = following
        action_value = fused.unscaled(mean(critic.action_values(latent, action), 0))
        policy, value = critic.predict(following)
        unit, weight = fused.unit, SEARCH_TRUST * fused.model_trust()
        reward = action_value + weight * (reward - action_value)
        return Answer(policy, unit * fused.unscaled(value), unit * reward, weight * continues)


def evaluator_for(network: ActionValueNetwork) -> type[ActionValueEvaluator] | None:
    """Returns the evaluator's class, or None if the network has layers that it cannot compute."""
    return ActionValueEvaluator if has_fused_form(network) else None
