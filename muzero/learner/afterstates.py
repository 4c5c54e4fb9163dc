"""Afterstate values, for searches with the rules of a game of chance (`env.afterstates`).

The network learns the value of the position after a move and before its chance outcome, for the
player who moved. That is the expected value of the next state. The search never uses the learned
dynamics, so the afterstate takes the place of the one unrolled step.

Shapes: `B` batch size.
"""

import torch

from muzero.envs.states import AFTERSTATE
from muzero.learner.inputs import Inputs
from muzero.network.base import MuZeroNetwork, Unrolled


def afterstate_targets(inputs: Inputs, num_players: int) -> Inputs:
    """Returns `inputs`, which has one unroll step, with the afterstate's targets at that step."""
    value = inputs.value
    if num_players == 2:
        value = torch.cat((value[:1], value[1:] * (2.0 * inputs.turn - 1.0)))
    nothing = torch.zeros_like(inputs.reward_mask)
    return inputs._replace(
        value=value,
        policy_mask=torch.cat((inputs.policy_mask[:1], nothing)),
        reward_mask=nothing,
    )


def unroll_afterstate(network: MuZeroNetwork, inputs: Inputs) -> Unrolled:
    """Applies representation and prediction to the states and their afterstates."""
    afterstate = inputs.info[AFTERSTATE][0]
    latents = network.represent(torch.cat((inputs.observation.to(afterstate.dtype), afterstate)))
    outputs = (latents, *network.predict(latents))
    latents, policy_logits, value_logits = (x.unflatten(0, (2, len(afterstate))) for x in outputs)
    no_reward = value_logits.new_zeros(1, len(afterstate), network.reward_support.size)
    return Unrolled(latents, policy_logits, value_logits, no_reward, None)
