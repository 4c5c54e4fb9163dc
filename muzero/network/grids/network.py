"""MuZero on a grid of bits, for one player.

Shapes: `B` batch size, `A` actions, `N = H W` cells, `P` planes, `S` bits of a state, `C` channels.
"""

from collections.abc import Iterator
from typing import NamedTuple

import torch
from torch import Tensor, nn
from torch.nn import functional as F

from muzero.config.networks import ResNetConfig
from muzero.envs.boards.grid import Grid
from muzero.network.base import ILLEGAL_PENALTY, LEAST_LEGAL_LOGIT, MuZeroNetwork, NetworkSpec
from muzero.network.boards.changes import unmet
from muzero.network.grids.layers import GridTower, max_pool, split_state
from muzero.network.grids.transition import MEDIAN, GridTransition
from muzero.network.layers import zero_init
from muzero.network.structured import StructuredSpec
from muzero.network.support import Scalar, Support

NEIGHBORS = ((0, 0), (1, 0), (-1, 0), (0, 1), (0, -1))
FIRST_UNIT = 0.1


class Reading(NamedTuple):
    """What the network predicts for states."""

    value: Tensor
    """`[B, 1]`."""
    policy: Tensor
    """`[B, A]` logits."""
    legal: Tensor
    """`[B, A]` logits."""
    advantage: Tensor
    """`[B, A]` what real steps earned with each action, minus the value."""


class GridPrediction(nn.Module):
    """A tower that is read where the objects are: on each plane's cells, and next to them.

    Pooling alone would lose which side of the player a feature is on.
    """

    slots: Tensor

    def __init__(self, grid: Grid, num_channels: int, num_layers: int, hidden_size: int) -> None:
        super().__init__()
        self._grid, size = grid, grid.height * grid.width
        self.tower = GridTower(grid, num_channels, num_layers)
        num_inputs = (2 + len(NEIGHBORS) * grid.num_planes) * num_channels + grid.num_features
        self.head = nn.Sequential(
            nn.Linear(num_inputs, hidden_size), nn.LayerNorm(hidden_size), nn.ReLU()
        )
        count = int(grid.options.max()) + 1
        self.value_output = zero_init(nn.Linear(hidden_size, 1))
        self.option_output = zero_init(nn.Linear(hidden_size, 3 * count))
        self.cell_output = None
        if grid.acts_on_cells:
            self.cell_output = zero_init(nn.Linear(num_channels, 3 * count))
            self.register_buffer("slots", torch.tensor(grid.cells * count + grid.options), False)
        self._num_cells = size

    def forward(self, state: Tensor) -> tuple[Tensor, Tensor]:
        """Maps states `[B, S]` to values `[B, 1]` and three outputs for each action `[B, A, 3]`."""
        planes, features = split_state(self._grid, state)
        cells = self.tower(planes, features)
        hidden = self.head(torch.cat([self.pool(cells, planes).flatten(1), features], 1))
        actions = self.option_output(hidden).unflatten(1, (-1, 3))
        if self.cell_output is not None:
            local = F.pad(self.cell_output(cells).flatten(1, 2), (0, 0, 0, 1)).unflatten(2, (-1, 3))
            actions = (4.0 * local + actions[:, None]).flatten(1, 2).index_select(1, self.slots)
        return self.value_output(hidden), actions

    def pool(self, cells: Tensor, planes: Tensor) -> Tensor:
        """Returns `[B, 2 + 5 P, C]`: the maximum, the means around each plane's bits, the mean."""
        grid, counts = self._grid, planes.sum((1, 2), keepdim=True).clamp(min=1.0)
        weights = F.pad(planes / counts, (0, 0, 1, 1, 1, 1))
        masks = [
            weights[:, 1 + y : 1 + y + grid.height, 1 + x : 1 + x + grid.width]
            for y, x in NEIGHBORS
        ]
        masks.append(torch.full_like(planes[..., :1], 1.0 / self._num_cells))
        means = torch.cat(masks, 3).flatten(1, 2).transpose(1, 2) @ cells.flatten(1, 2)
        return torch.cat([max_pool(cells)[:, None], means], 1)


class GridNetwork(MuZeroNetwork):
    """Predicts the next state bit by bit, and evaluates it like a real one.

    A model cannot be right if the grid hides state. So the network also learns from real steps what
    each action earns, and an edge mixes that with the model by `model_weight`: an action is worth
    `(1 - w) (value + advantage) + w (reward + discount * next value)`.

    A latent holds the state, the network's `Reading` of it, and a number in (0, 1) that decides
    the outcomes of chance below it. That is `MEDIAN` at a real observation.
    """

    entries: Tensor
    intervals: Tensor
    unit: Tensor
    """The value that an output of 1 stands for. It follows the size of the targets (PopArt)."""
    evidence: Tensor
    """The running mean that `model_weight` limits to [0, 1]."""

    def __init__(
        self,
        spec: NetworkSpec,
        *,
        reward_support: Support,
        num_channels: int,
        num_layers: int,
        hidden_size: int,
    ) -> None:
        super().__init__()
        grid = spec.grid
        assert grid is not None
        self.spec, self.value_support, self.reward_support = spec, Scalar(), reward_support
        self._parts = grid.size, 1, *[spec.num_actions] * 3, 1
        self.latent_shape = (sum(self._parts),)
        self.prediction = GridPrediction(grid, num_channels, num_layers, hidden_size)
        self.transition = GridTransition(
            grid, reward_support, 3 * num_channels // 2, max(num_layers - 1, 1)
        )
        self.register_buffer("entries", torch.tensor(grid.entries), persistent=False)
        self.register_buffer("intervals", torch.tensor(grid.intervals), persistent=False)
        self.register_buffer("unit", torch.tensor(FIRST_UNIT))
        self.register_buffer("evidence", torch.zeros(()))

    def observe(self, observation: Tensor) -> Tensor:
        """Converts observations `[B, *O]` to states `[B, S]`."""
        parts = [observation]
        if isinstance(self.spec, StructuredSpec):
            parts = list(self.spec.unpack(observation).values())
        numbers = torch.cat([part.flatten(1).float() for part in parts], 1)
        numbers = numbers.index_select(1, self.entries)
        return ((numbers > self.intervals[0]) & (numbers <= self.intervals[1])).float()

    def read(self, state: Tensor) -> Reading:
        """Evaluates states `[B, S]`."""
        value, actions = self.prediction(state)
        policy, legal, advantage = actions.unbind(2)
        return Reading(self.unit * value, policy, legal, self.unit * advantage)

    def represent(self, observation: Tensor) -> Tensor:
        """Returns the latents of observations `[B, *O]`."""
        state = self.observe(observation)
        return torch.cat([state, *self.read(state), torch.full_like(state[:, :1], MEDIAN)], 1)

    def predict(self, latent: Tensor) -> tuple[Tensor, Tensor]:
        """Returns the policy logits `[B, A]` and the values `[B, 1]`."""
        _, value, policy, *_ = latent.split(self._parts, 1)
        return policy, value

    def step(self, latent: Tensor, action: Tensor) -> tuple[Tensor, Tensor, None]:
        """Returns the next latents, and `[B, 3]` for `reward` and `edge`.

        The policy of a predicted state is masked by its predicted legal actions.
        """
        state, value, _, _, advantage, chance = latent.split(self._parts, 1)
        outcome = self.transition.outcome(self.transition(state, None, action), chance[:, 0])
        assert outcome.reward is not None and outcome.continues is not None
        reading = self.read(outcome.state)
        policy = reading.policy - ILLEGAL_PENALTY * (reading.legal < LEAST_LEGAL_LOGIT)
        following = torch.cat([outcome.state, *reading._replace(policy=policy), chance], 1)
        earned = (value + advantage.gather(1, action[:, None]))[:, 0]
        return following, torch.stack([outcome.reward, earned, outcome.continues], 1), None

    def reward(self, latent: Tensor, reward_logits: Tensor) -> Tensor:
        """Returns the rewards `[B]` that the transition predicts."""
        return reward_logits[:, 0]

    def edge(self, latent: Tensor, reward_logits: Tensor) -> tuple[Tensor, Tensor]:
        """Returns the reward and continuation `[B]` whose backup mixes real steps and the model."""
        (reward, earned, continues), trust = reward_logits.unbind(1), self.model_weight()
        return earned + trust * (reward - earned), trust * continues

    def model_weight(self) -> Tensor:
        """Returns the trust: the weight with which the model best predicts one-step returns."""
        return self.evidence.clamp(0.0, 1.0)

    @torch.no_grad()
    def set_unit(self, unit: Tensor) -> None:
        """Changes `unit` without changing any prediction."""
        ratio, prediction = self.unit / unit, self.prediction
        for layer in (prediction.value_output, prediction.option_output, prediction.cell_output):
            outputs = slice(None) if layer is prediction.value_output else slice(2, None, 3)
            for parameter in () if layer is None else layer.parameters():
                parameter[outputs].mul_(ratio)
        self.unit.copy_(unit)


def build(config: ResNetConfig, spec: NetworkSpec, **supports: Support) -> GridNetwork:
    """Builds the network from its settings. A block is one convolution."""
    return GridNetwork(
        spec,
        reward_support=supports["reward_support"],
        num_channels=config.num_channels,
        num_layers=config.num_blocks,
        hidden_size=config.head_hidden_size,
    )


def problems(config: ResNetConfig, spec: NetworkSpec) -> Iterator[str]:
    """Yields a message if a requirement of predicted changes is not met."""
    task = "one player, discrete actions and a grid (see docs/grids.md)"
    own = {task: spec.grid is not None, "network.downsample=1": config.downsample == 1}
    return unmet(config, spec, own)
