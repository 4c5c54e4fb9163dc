"""Afterstate values, for games of chance (`env.afterstates`).

The network learns the value of the position after a move and before its chance outcome, for the
player who moved. That is the expected value of the next state. The afterstate takes the place of
the one unrolled step: a `FrameModel` predicts it, and a search with the rules is given it.

Shapes: `B` batch size.
"""

import torch

from muzero.envs.states import AFTERSTATE
from muzero.learner.inputs import Inputs
from muzero.network.base import MuZeroNetwork, Unrolled
from muzero.network.frames.frame_model import FrameModel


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
        reward_mask=is_known if isinstance(network, FrameModel) else nothing,
        value=value,
        value_mask=torch.cat((inputs.value_mask[:1], inputs.value_mask[1:2] * is_known)),
        policy=inputs.policy[:2],
        policy_mask=torch.cat((inputs.policy_mask[:1], nothing)),
        turn=turn,
        turn_mask=inputs.turn_mask[:1] * is_known,
        observation_mask=inputs.observation_mask[:1] * is_known,
    )


def unroll_afterstate(network: MuZeroNetwork, inputs: Inputs) -> Unrolled:
    """Applies representation and prediction to the states and their afterstates."""
    if isinstance(network, FrameModel):
        return network.unroll(inputs.observation, inputs.action)
    afterstate = inputs.info[AFTERSTATE][0]
    latents = network.represent(torch.cat((inputs.observation.to(afterstate.dtype), afterstate)))
    outputs = (latents, *network.predict(latents))
    latents, policy_logits, value_logits = (x.unflatten(0, (2, len(afterstate))) for x in outputs)
    no_reward = value_logits.new_zeros(1, len(afterstate), network.reward_support.size)
    return Unrolled(latents, policy_logits, value_logits, no_reward, None)
