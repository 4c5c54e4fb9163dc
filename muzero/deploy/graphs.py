"""A network's two inference functions as modules with plain tensor inputs and outputs.

Values and rewards are decoded, so that the outputs are those that `mcts` takes. Shapes: `B` batch
size, `*O` observation shape, `*L` latent shape.
"""

from collections.abc import Sequence

import torch
from torch import Tensor, nn

from muzero.envs.layout import FrameLayout
from muzero.network.base import MuZeroNetwork


class Graph(nn.Module):
    """A function of a network that can be exported, with the names of its inputs and outputs."""

    network: MuZeroNetwork
    inputs: Sequence[str]
    outputs: Sequence[str]


class InitialInference(Graph):
    """Representation and prediction. A network that observes the action mask also takes that."""

    outputs = ("latent", "policy_logits", "value")

    def __init__(self, network: MuZeroNetwork) -> None:
        super().__init__()
        self.network = network
        self.inputs = ("observation", "action_mask") if network.observes_mask else ("observation",)
        layout: FrameLayout | None = getattr(network.spec, "layout", None)
        self.unpack = _Unpack(layout) if layout is not None and layout.is_packed else None

    def forward(self, observation: Tensor, legal: Tensor | None = None) -> tuple[Tensor, ...]:
        """Returns the `outputs` for observations `[B, *O]`, or for the values of packed parts."""
        if self.unpack is not None and observation.dtype == torch.uint8:
            observation = self.unpack(observation)
        if legal is None:
            shape = observation.shape[0], self.network.spec.num_actions
            legal = observation.new_zeros(shape, dtype=torch.bool)
        output = self.network.root(observation, legal)
        value = self.network.value_support.decode(output.value_logits)
        return output.latent, output.policy_logits, value


class _Unpack(nn.Module):
    """Maps packed bytes to the float32 values that `StructuredSpec.unpack` also accepts.

    ONNX cannot reinterpret bytes, so little-endian floats are assembled from their fields, which
    is exact.
    """

    powers: Tensor

    def __init__(self, layout: FrameLayout) -> None:
        super().__init__()
        self._size = layout.size
        self._parts = [(at.start, at.stop, part.dtype) for part, at in layout.slices()]
        self.register_buffer("powers", torch.tensor([2.0 ** (max(e, 1) - 127) for e in range(255)]))

    def forward(self, observation: Tensor) -> Tensor:
        frames = observation.unflatten(1, (-1, self._size))
        parts = [
            frames[:, :, start:stop].float()
            if dtype == "uint8"
            else self._floats(frames[:, :, start:stop].long())
            for start, stop, dtype in self._parts
        ]
        return torch.cat(parts, 2)

    def _floats(self, data: Tensor) -> Tensor:
        low, middle, high, top = (data[:, :, i::4] for i in range(4))
        exponent = (top % 128 * 2 + high // 128).clamp(max=254)  # 255 is not finite
        fraction = (high % 128 * 65536 + middle * 256 + low).float() / 2**23
        size = (fraction + (exponent > 0).float()) * self.powers[exponent]
        return torch.where(top >= 128, -size, size)


class RecurrentInference(Graph):
    """Dynamics and prediction, with the signed discount of the step."""

    inputs = ("latent", "action")
    outputs = ("next_latent", "reward", "discount", "policy_logits", "value")

    def __init__(self, network: MuZeroNetwork, discount: float) -> None:
        super().__init__()
        self.network, self._discount = network, discount

    def forward(self, latent: Tensor, action: Tensor) -> tuple[Tensor, ...]:
        """Returns the `outputs` for latents `[B, *L]` and one action for each."""
        return tuple(self.network.expand(latent, action, self._discount))
