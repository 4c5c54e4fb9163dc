"""The layers of EfficientZero (Ye et al., 2021), where they differ from MuZero's.

`scripts/check_efficientzero.py` compares them with the authors' code.

Shapes: `B` batch size, `K` unroll steps, `A` actions, `C, H, W` latent shape.
"""

from typing import Any

import torch
from torch import Tensor, nn

from muzero.config.networks import ResNetConfig
from muzero.network.base import NetworkSpec, Unrolled
from muzero.network.layers import ActionPlanes, ConvNorm, ResidualBlock, halve_gradient
from muzero.network.resnet import ResNetNetwork, resnet_options
from muzero.network.step_norm import StepNorm1d
from muzero.network.support import Support
from muzero.network.towers import Downsample, Towers
from muzero.network.value_prefix import ValuePrefixResNet

SECOND_HALVING = 3
"""The index of that convolution in a `Downsample`."""


class StridedBlock(nn.Module):
    """A residual block that halves the image. Its shortcut is a convolution too."""

    def __init__(self, num_inputs: int, num_channels: int, norm: str) -> None:
        super().__init__()
        self.first = ConvNorm(num_inputs, num_channels, 3, norm, stride=2)
        self.second = ConvNorm(num_channels, num_channels, 3, norm)
        self.shortcut = nn.Conv2d(num_inputs, num_channels, 3, stride=2, padding=1, bias=False)

    def forward(self, x: Tensor) -> Tensor:
        """Maps `[B, C_in, 2 H, 2 W]` to `[B, C, H, W]`."""
        return self.second.activated(self.first.activated(x), skip=self.shortcut(x))


class IndexPlane(ActionPlanes):
    """Encodes action `a` as one plane that holds `a / A`."""

    def __init__(self, num_actions: int, height: int, width: int) -> None:
        super().__init__(num_actions, height, width, board=False)
        self.num_planes = 1
        self.switches = (torch.arange(num_actions) / num_actions)[:, None, None]


class EfficientZeroLayers(ResNetNetwork):
    """A `ResNetNetwork` without latent scaling, and with a residual block before its heads.

    Args:
        is_original: Whether BatchNorm normalizes each unroll step separately and an action is one
            plane, as in the authors' code. Small networks learn poorly with either: the steps
            drift apart until no running statistics fit them, and Q-values stay nearly linear in
            the action's index.
    """

    def __init__(
        self, spec: NetworkSpec, *, towers: Towers, is_original: bool = True, **options: Any
    ) -> None:
        super().__init__(spec, towers=towers, **options)
        self.shares_statistics = not is_original
        norm = towers.norm
        channels, *sides = towers.latent_shape
        self.scale_latent = nn.Identity()  # type: ignore[assignment]
        self.prediction_block = ResidualBlock(channels, norm)
        stem = self.representation[0]
        if isinstance(stem, Downsample) and towers.downsample >= 4:
            stem[SECOND_HALVING] = StridedBlock(max(channels // 2, 1), channels, norm)
            del stem[-1]  # the tower follows the last halving directly
        if is_original and isinstance(self.action_planes, ActionPlanes):
            self.action_planes = IndexPlane(spec.num_actions, *sides)
            self.dynamics_input = towers.entry(1)
        heads: list[Any] = [self.reward_head, self.policy_head, self.value_head]
        head_norm = nn.BatchNorm1d if is_original else StepNorm1d
        for head in heads if norm == "batch" else ():
            head.hidden = nn.Sequential(head.hidden, head_norm(towers.head_hidden_size))
        for module in self.modules():
            if isinstance(module, nn.Conv2d):
                module.reset_parameters()

    def transition(self, latent: Tensor, action: Tensor) -> Tensor:
        """Returns the next state. All gradients into it are halved, also those of its heads."""
        state = super().transition(latent, action)
        return halve_gradient(state) if state.requires_grad else state

    def predict(self, latent: Tensor) -> tuple[Tensor, Tensor]:
        """Returns the policy and value logits."""
        image = latent[:, : self.dynamics_input.conv.out_channels]
        return ResNetNetwork.predict(self, self.prediction_block(image))

    def unroll(self, observation: Tensor, action: Tensor) -> Unrolled:
        """Unrolls along the actions `[K, B]`, and predicts step by step."""
        outputs = [self.initial_inference(observation)]
        for played in action:
            outputs.append(self.recurrent_inference(outputs[-1].latent, played))
        latents, rewards, values, policies, turns = zip(*outputs, strict=True)
        return Unrolled(
            torch.cat(latents).unflatten(0, (len(outputs), -1)),
            torch.stack(policies),
            torch.stack(values),
            torch.stack(rewards[1:]),
            torch.stack(turns[1:]) if self.spec.has_turn_head else None,
        )


class EfficientZeroNetwork(EfficientZeroLayers, ValuePrefixResNet):
    """Those layers with the value prefix."""


def build(config: ResNetConfig, spec: NetworkSpec, **supports: Support) -> ResNetNetwork:
    """Builds the network from its settings."""
    options: dict[str, Any] = resnet_options(config, spec) | supports
    options["is_original"] = config.layers == "efficientzero"
    if config.value_prefix_size == 0:
        return EfficientZeroLayers(spec, **options)
    return EfficientZeroNetwork(
        spec, num_units=config.value_prefix_size, interval=config.value_prefix_steps, **options
    )
