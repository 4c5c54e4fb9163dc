"""The ONNX models of an agent with action values."""

from collections.abc import Mapping

from torch import Tensor

from muzero.deploy.onnx import search_files
from muzero.network.base import MuZeroNetwork
from muzero.runtime.assembly.components import Builder

MEANINGS = {
    "action_mask": "True for legal actions, with one entry for each of policy_logits.",
    "policy_logits": "For discrete actions: advantages of the Q-values divided by a temperature, "
    "concatenated by choice if multi-discrete. They are unmasked, except that recurrent_inference "
    "lowers those of actions that it predicts to be illegal. For continuous actions: means, then "
    "log standard deviations, of a Gaussian before tanh.",
    "value": "Q-value of the policy's best action, in scaled training rewards.",
}
"""The inputs and outputs whose descriptions differ from those of other agents."""


def onnx_files(
    builder: Builder, network: MuZeroNetwork, weights: Mapping[str, Tensor], step: int
) -> dict[str, bytes]:
    """Exports `search_files`, whose policies and values come from the action values."""
    return search_files(builder, network, weights, step, MEANINGS)
