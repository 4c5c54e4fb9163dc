"""Convolutional residual networks.

Shapes: `B` batch size, `A` actions, `D` action dimensions, `C, H, W` latent shape, `*O` observation
shape.
"""

import math
from typing import Any

import torch
from torch import Tensor, nn
from torch.nn import functional as F

from muzero.config.networks import ResNetConfig
from muzero.network.base import MuZeroNetwork, NetworkSpec
from muzero.network.layers import ActionPlanes, LatentScaling
from muzero.network.row_actions import read_policy
from muzero.network.support import Support
from muzero.network.towers import Towers

MAX_TABLE_SIZE = 2**22
"""Largest number of floats in the action table that `prepare_inference` precomputes."""
SQUARE_ACTIONS = (
    "network.downsample=1 and one discrete action per square of the board, with or without a pass"
)


class ResNetFunctions(MuZeroNetwork):
    """Base of the residual networks. A latent has the size of the board or downsampled image.

    Subclasses create their own layers and then call `add_dynamics_and_prediction`. Keep this order,
    because it determines which initial weights a seed gives.
    """

    latent_shape: tuple[int, int, int]

    def __init__(
        self,
        spec: NetworkSpec,
        *,
        value_support: Support,
        reward_support: Support,
        num_blocks: int,
        towers: Towers,
    ):
        super().__init__()
        self.spec = spec
        self.value_support = value_support
        self.reward_support = reward_support
        self.latent_shape = towers.latent_shape
        self.scale_latent = LatentScaling()
        self.representation = towers.representation(spec.observation_shape[0], num_blocks)
        self.action_planes = towers.action_planes()

    def add_dynamics_and_prediction(
        self, towers: Towers, num_planes: int, num_dynamics_blocks: int
    ) -> None:
        """Creates the layers of g, which takes a latent and `num_planes` more planes, and of f."""
        self.dynamics_input = towers.entry(num_planes)
        self.dynamics_blocks = towers.blocks(num_dynamics_blocks)
        # The turn logit follows the reward logits.
        self.reward_head = towers.head(self.reward_support.size + self.spec.has_turn_head)
        self.policy_head = towers.policy_head()
        self.value_head = towers.head(self.value_support.size)

    def represent(self, observation: Tensor) -> Tensor:
        """Maps observations `[B, *O]` of any dtype to latent states `[B, C, H, W]`."""
        x = self.scaled(observation, self.dynamics_input.conv.weight.dtype)
        return self.scale_latent(self.representation(x))

    def read_state(self, x: Tensor) -> tuple[Tensor, Tensor, Tensor | None]:
        """Returns the outputs of `step`, given the unscaled next state `[B, C, H, W]`."""
        outputs = self.reward_head(x)
        if not self.spec.has_turn_head:
            return self.scale_latent(x), outputs, None
        return self.scale_latent(x), outputs[:, :-1], outputs[:, -1]

    def predict(self, latent: Tensor) -> tuple[Tensor, Tensor]:
        """Returns the policy and value logits of latent states `[B, C, H, W]`."""
        policy = read_policy(self.spec.actions, self.policy_head(latent))
        return policy, self.value_head(latent)


class ResNetNetwork(ResNetFunctions):
    """Residual MuZero network with deterministic dynamics.

    Args:
        options: Arguments of `ResNetFunctions`.
    """

    action_table: Tensor | None
    """`[A, H W, C]` contribution of each action to the first convolution of g. None in training.

    For continuous or multi-discrete actions, it has one entry for each action plane set to 1,
    followed by the bias.
    """

    def __init__(
        self, spec: NetworkSpec, *, num_dynamics_blocks: int, towers: Towers, **options: Any
    ):
        super().__init__(spec, towers=towers, **options)
        self.add_dynamics_and_prediction(towers, self.action_planes.num_planes, num_dynamics_blocks)
        self.register_buffer("action_table", None, persistent=False)

    def step(self, latent: Tensor, action: Tensor) -> tuple[Tensor, Tensor, Tensor | None]:
        """Returns the next latent states, the reward logits and any turn logits."""
        return self.read_state(self.transition(latent, action))

    def transition(self, latent: Tensor, action: Tensor) -> Tensor:
        """Returns the unscaled state `[B, C, H, W]` after an action."""
        if self.action_table is None:
            x = self.dynamics_input.activated(self.action_planes.append_to(latent, action), latent)
        else:
            added = self.added_by(action).unflatten(1, self.latent_shape[1:])
            x = self.dynamics_input(latent).add_(added.permute(0, 3, 1, 2)).add_(latent).relu_()
        state: Tensor = self.dynamics_blocks(x)
        return state

    def added_by(self, action: Tensor) -> Tensor:
        """Returns the contribution `[B, H W, C]` of actions `[B]` or `[B, D]` from the table."""
        table = self.action_table
        assert table is not None
        if isinstance(self.action_planes, ActionPlanes):
            return table[action]
        *planes, constant = table.flatten(1).split([len(table) - 1, 1])
        heights = self.action_planes.heights(action).to(table.dtype)
        return torch.addmm(constant, heights, *planes).view(-1, *table.shape[1:])

    @torch.no_grad()
    def prepare_inference(self) -> None:
        """Folds BatchNorm and precomputes `action_table`, so that g convolves only the latent."""
        super().prepare_inference()
        if isinstance(self.dynamics_input.norm, nn.GroupNorm):
            return
        if self.spec.num_actions * math.prod(self.latent_shape) > MAX_TABLE_SIZE:
            return
        conv = self.dynamics_input.conv
        assert conv.bias is not None  # there is no normalization, or it has been folded
        latent_weight, action_weight = conv.weight.split(
            [conv.out_channels, self.action_planes.num_planes], 1
        )
        device, dtype = conv.weight.device, conv.weight.dtype
        if isinstance(self.action_planes, ActionPlanes):
            planes = self.action_planes(torch.arange(self.spec.num_actions, device=device))
            table = F.conv2d(planes.to(dtype), action_weight, conv.bias, padding=1)
        else:
            count = self.action_planes.num_planes
            one_hot = torch.eye(count + 1, count, device=device, dtype=dtype)
            planes = one_hot[..., None, None].expand(-1, -1, *self.latent_shape[1:])
            table = F.conv2d(planes, action_weight, padding=1)
            table[-1] += conv.bias[:, None, None]
        self.action_table = table.flatten(2).mT.contiguous()
        conv.weight = nn.Parameter(latent_weight.contiguous(), requires_grad=False)
        conv.bias = None


def acts_on_squares(config: ResNetConfig, spec: NetworkSpec) -> bool:
    """Whether the requirement `SQUARE_ACTIONS` is met."""
    num_passes = spec.num_actions - math.prod(spec.observation_shape[1:])
    return not spec.actions.is_row and config.downsample == 1 and num_passes in (0, 1)


def resnet_options(config: ResNetConfig, spec: NetworkSpec) -> dict[str, Any]:
    """Returns the arguments of `ResNetNetwork`, except for the supports."""
    towers = Towers(
        spec=spec,
        num_channels=config.num_channels,
        downsample=config.downsample,
        head_channels=config.head_channels,
        head_hidden_size=config.head_hidden_size,
        norm=config.norm,
        stem=config.stem,
        spatial_policy=config.spatial_policy,
    )
    depth = config.num_blocks if config.num_dynamics_blocks is None else config.num_dynamics_blocks
    return {"towers": towers, "num_blocks": config.num_blocks, "num_dynamics_blocks": depth}


def build(config: ResNetConfig, spec: NetworkSpec, **supports: Support) -> ResNetNetwork:
    """Builds the network from its settings."""
    options: dict[str, Any] = resnet_options(config, spec) | supports
    return ResNetNetwork(spec, **options)
