"""Afterstate values, for games of chance (`env.afterstates`).

The network learns the value of the position after a move and before its chance outcome, for the
player who moved. That is the expected value of the next state. The afterstate takes the place of
the one unrolled step: a `FrameModel` predicts it, and a search with the rules is given it.

Shapes: `B` batch size.
"""

import torch

from muzero.envs.states import AFTERSTATE
from muzero.learner.inputs import Inputs
from muzero.learner.losses.standard import MuZeroObjective
from muzero.network.base import MuZeroNetwork, Unrolled


class AfterstateObjective(MuZeroObjective):
    """Learns policies and values for a search with the rules, which needs no dynamics."""

    def prepare(self, inputs: Inputs) -> Inputs:
        """Returns the targets of the states and their afterstates, without rewards."""
        inputs = afterstate_targets(super().prepare(inputs), self.network)
        return inputs._replace(reward_mask=torch.zeros_like(inputs.reward_mask))

    def unroll(self, inputs: Inputs) -> Unrolled:
        """Applies representation and prediction to the states and their true afterstates."""
        network, after = self.network, inputs.info[AFTERSTATE][0]
        latents = network.represent(torch.cat((inputs.observation.to(after.dtype), after)))
        outputs = (latents, *network.predict(latents))
        latents, policy_logits, value_logits = (x.unflatten(0, (2, len(after))) for x in outputs)
        no_reward = value_logits.new_zeros(1, len(after), network.reward_support.size)
        return Unrolled(latents, policy_logits, value_logits, no_reward, None)

    def unused_parameters(self, inputs: Inputs) -> set[str]:
        """Adds the dynamics: the parameters on which the predictions at a root do not depend."""
        # Networks name their layers freely, so a plain backward pass in float32 finds them.
        network = self.network
        modes = {module: module.training for module in network.modules()}
        output = network.eval().initial_inference(inputs.observation[:1])
        for module, is_training in modes.items():
            module.training = is_training
        own = {
            name: parameter
            for name, parameter in network.named_parameters()
            if parameter.requires_grad and not name.startswith(("simsiam.", "auxiliary_losses."))
        }
        total = output.policy_logits.sum() + output.value_logits.sum()
        gradients = torch.autograd.grad(total, list(own.values()), allow_unused=True)
        dynamics = {name for name, each in zip(own, gradients, strict=True) if each is None}
        return super().unused_parameters(inputs) | dynamics


def afterstate_targets(inputs: Inputs, network: MuZeroNetwork) -> Inputs:
    """Returns the first step of `inputs`, with the afterstate's targets at its end."""
    value, turn, following = inputs.value[:2], inputs.turn[:1], inputs.next_observation
    if network.spec.num_players == 2:
        value = torch.cat((value[:1], value[1:] * (2.0 * turn - 1.0)))
    assert inputs.info_mask is not None
    # Recorded games have no afterstates.
    is_known, nothing = inputs.info_mask[:1], torch.zeros_like(turn)
    return inputs._replace(
        next_observation=None if following is None else following[: len(inputs.weight)],
        action=inputs.action[:1],
        reward=inputs.reward[:1],
        reward_mask=is_known,
        value=value,
        value_mask=torch.cat((inputs.value_mask[:1], inputs.value_mask[1:2] * is_known)),
        policy=inputs.policy[:2],
        policy_mask=torch.cat((inputs.policy_mask[:1], nothing)),
        turn=turn,
        turn_mask=inputs.turn_mask[:1] * is_known,
        observation_mask=inputs.observation_mask[:1] * is_known,
    )
