"""The ONNX model of a game with seats, which returns a distribution for the caller to sample.

Shapes: `B` batch size, `F` features of a frame, `A` actions.
"""

from collections.abc import Mapping
from contextlib import closing
from dataclasses import asdict
from typing import Any

import numpy as np
import torch
from torch import Tensor

from muzero.config.environments import GymConfig
from muzero.deploy.graphs import Graph
from muzero.deploy.onnx import policy_files
from muzero.envs.registry import make_env
from muzero.envs.seats import sample_actions
from muzero.network.base import MuZeroNetwork
from muzero.runtime.assembly.components import Builder

MEANINGS = {
    "observation": "An observation of muzero.make_env: what the seat to move sees, followed by the "
    "env.num_stacked_frames - 1 earlier observations of that seat (newest first, zeros at the "
    "start) and by the one-hot seat. For OpenSpiel, a seat sees its information-state tensor, or "
    "else its observation tensor. For PettingZoo, it sees its observation, converted as the "
    "entry of `agents` says, and padded with zeros to the longest of any agent.",
    "action_mask": "True for legal actions.",
    "probabilities": "The policy. Sample from it: always playing the most likely action can be "
    "exploited.",
    "expected_return": "Discounted return of the seat to move.",
}
"""A description of each input and output."""
_AGENTS = (
    "One entry per seat. Concatenate the observation's flattened `parts` in this order, with "
    "discrete ones one-hot; a single Box keeps its shape. Subtract `offset`, divide by `divisor`, "
    "move the last axis first if `channels_last`, and flatten. Only the first `num_actions` "
    "actions are legal. An action's digits in the mixed radix `action_sizes`, most significant "
    "first, select evenly spaced values between the bounds of each dimension of `action_space`."
)


class SeatPolicy(Graph):
    """Maps frames `[B, F]` and masks `[B, A]` to probabilities `[B, A]` and values `[B]`."""

    inputs = ("observation", "action_mask")
    outputs = ("probabilities", "expected_return")

    def __init__(self, network: MuZeroNetwork) -> None:
        super().__init__()
        self.network = network

    def forward(self, observation: Tensor, action_mask: Tensor) -> tuple[Tensor, ...]:
        """Returns the `outputs`."""
        logits, value = self.network.predict(self.network.represent(observation))
        return torch.where(action_mask, logits, -torch.inf).softmax(1), value[:, 0]


def onnx_files(
    builder: Builder, network: MuZeroNetwork, weights: Mapping[str, Tensor], step: int
) -> dict[str, bytes]:
    """Exports only a policy."""
    inputs = example_inputs(builder)
    description = describe_seats(builder, step)
    return policy_files(builder, SeatPolicy(network), inputs, MEANINGS, description)


def example_inputs(builder: Builder) -> tuple[Tensor, Tensor]:
    """Returns the inputs of `SeatPolicy` at positions of random games."""
    with closing(make_env(builder.config.env, 4)) as env:
        steps, rng = [env.reset(0)], np.random.default_rng(0)
        for _ in range(12):
            steps.append(env.step(sample_actions(steps[-1].legal, rng)))
    frames, masks = zip(*((step.frame, step.legal) for step in steps), strict=True)
    return torch.tensor(np.concatenate(frames)), torch.tensor(np.concatenate(masks))


def describe_seats(builder: Builder, step: int) -> dict[str, Any]:
    """Returns the contents of `agent.json`, without the models."""
    spec, env = builder.spec, builder.config.env
    return {
        "format_version": 1,
        "learner_step": step,
        "env": asdict(builder.config.env),
        "num_seats": spec.num_seats,
        "num_actions": spec.num_actions,
        "frame": {"description": MEANINGS["observation"], "shape": list(spec.frame_shape)},
    } | (_describe_agents(env) if isinstance(env, GymConfig) else {})


def _describe_agents(config: GymConfig) -> dict[str, Any]:
    """Returns how each PettingZoo agent's observations and actions were converted in training."""
    from muzero.envs.gym.pettingzoo_seats import agent_spaces  # other games need no Gymnasium
    from muzero.envs.gym.spaces import compact

    spaces, agents = agent_spaces(config), []
    for described, frames, actions in zip(
        spaces.described, spaces.frames, spaces.actions, strict=True
    ):
        offset, divisor = frames.scaling or (np.zeros(1), np.full(1, 1 / frames.observation_scale))
        agents.append(
            dict(zip(("name", "observation_space", "action_space"), described, strict=True))
            | {
                "parts": [list(map(str, path)) for path, _ in frames.leaves],
                "offset": compact(offset),
                "divisor": compact(divisor),
                "channels_last": frames.channels_last,
                "action_sizes": list(actions.sizes),
                "num_actions": actions.num_actions,
            }
        )
    return {"agents_description": _AGENTS, "agents": agents}
