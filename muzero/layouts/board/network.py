"""Predicted changes in a game whose actions are played on the squares of a board.

Shapes: `B` batch size, `A` actions, `P` planes, `I` inputs of the tower, `C` channels,
`N = H W` squares. A position is `[B, N, P]` in the mover's view, and `player` is `[B]` (int64).
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, NamedTuple, cast

import torch
from torch import Tensor, nn
from torch.nn import functional as F

from muzero.config.networks import ResNetConfig
from muzero.layouts.board.actions import ActionSlots
from muzero.layouts.board.lines import NUM_LINE_PLANES, Lines
from muzero.layouts.board.move_head import MoveHead
from muzero.layouts.board.pooled_transition import PooledTransition
from muzero.layouts.board.transition import HIDDEN_SIZE, ChangeTransition
from muzero.layouts.board.view import BoardView
from muzero.network.base import NetworkSpec
from muzero.network.changes.categorical import RULE_GAIN, CategoricalNetwork, Reading
from muzero.network.changes.layout_network import AdaptedTower, LayoutNetwork, TowerShape
from muzero.network.changes.subclassing import construct
from muzero.network.layers import LatentScaling, ResidualBlock, zero_init
from muzero.network.mlp import Trunk
from muzero.network.resnet import resnet_options
from muzero.network.squares import to_image, to_squares
from muzero.network.support import Support
from muzero.network.towers import Towers

if TYPE_CHECKING:
    from muzero.layouts.board.layout import Board

SQUARE_GAIN = 16.0
"""Factor of the outputs that all squares share, whose few weights read small features."""
DENSE_GAIN = 0.1
"""Factor of the dense head, with global pooling. At full strength it fits the noise of the targets
before the tower has found patterns that hold on every square.
"""
POOLED_GAIN = 0.3
MEAN_GAIN = 4.0
"""Means vary less between positions than maxima do."""
NUMBER_GAIN = 0.25
"""Factor of scores and reserves. They fill whole planes, and would drown out the pieces."""
BRANCH_SCALE, THRESHOLD = 0.2, 0.5
MAX_LEAD = 8.0
"""A larger lead in one kind of piece counts as this one, so that it cannot saturate the value."""


class Tower(nn.Module):
    """A residual tower and the dense head on it: the part that compiled inference can replace."""

    def __init__(self, towers: Towers, num_blocks: int, num_outputs: int) -> None:
        super().__init__()
        self.towers, self.num_blocks = towers, num_blocks
        self.representation: nn.Module = towers.representation(
            towers.spec.observation_shape[0], num_blocks
        )
        self.scale_latent = LatentScaling()
        self.head = towers.head(num_outputs)

    def forward(self, planes: Tensor) -> tuple[Tensor, Tensor]:
        """Maps `[B, I, H, W]` to features `[B, N, C]` and the head's outputs."""
        features = self.scale_latent(self.representation(planes))
        return to_squares(features), self.head(features)

    def init_sparse(self) -> None:
        """Starts with weak residual branches and sparse activations, which find patterns sooner."""
        for module in self.representation.modules():
            if isinstance(module, nn.BatchNorm2d):
                nn.init.constant_(module.bias, -THRESHOLD)
            if isinstance(module, ResidualBlock) and isinstance(module.second.norm, nn.BatchNorm2d):
                nn.init.constant_(module.second.norm.weight, BRANCH_SCALE)


class SquareTower(AdaptedTower):
    """A user's tower, whose tokens are the squares."""

    def forward(self, planes: Tensor) -> Tensor:
        """Maps `[B, I, H, W]` to `[B, C, H, W]`."""
        return to_image(self.custom(to_squares(planes)).contiguous(), planes.shape[2:])


class PlaneSums(nn.Module):
    """Shifts the value by the mover's lead in each plane: a material count with learned weights."""

    opposite: Tensor
    units: Tensor
    slopes: Tensor

    def __init__(self, board: Board, num_atoms: int) -> None:
        super().__init__()
        opposite = board.handover[:: board.num_cells] // board.num_cells
        units = torch.ones(board.num_planes)
        units[torch.tensor(board.is_number)] = 1.0 / board.num_cells
        self.register_buffer("opposite", torch.tensor(opposite), persistent=False)
        self.register_buffer("units", units, persistent=False)
        self.register_buffer("slopes", torch.linspace(-0.5, 0.5, num_atoms), persistent=False)
        self.weight = nn.Parameter(torch.zeros(board.num_planes))

    def forward(self, position: Tensor) -> Tensor:
        """Returns a term for the logits of the value's atoms."""
        sums = position.sum(1)[:, : len(self.units)] * self.units
        lead = (sums - sums.index_select(1, self.opposite)).clamp(-MAX_LEAD, MAX_LEAD)
        return (lead * self.weight).sum(1, keepdim=True) * self.slopes


class Encoding(NamedTuple):
    """Positions with the outputs of the tower, from which the logits of actions are computed."""

    position: Tensor
    player: Tensor
    features: Tensor
    """`[B, N, C]`."""
    largest: Tensor
    """`[B, C]` the maximum of each channel."""
    dense_policy: Tensor
    """`[B, A]`. With a move head, only the actions without a square have these outputs."""
    dense_legal: Tensor
    value: Tensor
    """Logits, like `reward` and `end`; see `Reading`."""
    reward: Tensor
    end: Tensor


class BoardNetwork(CategoricalNetwork, LayoutNetwork):
    """A residual tower on the planes of a board.

    Policy and legal moves add a term from each action's square, whose weights all squares share, to
    a dense head or a `MoveHead`.

    With stacked frames, a position has two more planes: the squares that the last move changed, and
    whether the same player made it. In a game with passes, a third counts the consecutive ones.
    With chance, one more marks an afterstate.
    """

    gains: Tensor

    def __init__(
        self,
        spec: NetworkSpec,
        *,
        value_support: Support,
        reward_support: Support,
        num_blocks: int,
        towers: Towers,
        global_pooling: bool = False,
        pooled_legality: bool = False,
        pooled_transition: bool = False,
        plane_sums: bool = False,
        move_head: bool = False,
        line_size: int = 0,
    ) -> None:
        board = cast("Board", spec.state_layout)
        channels = towers.num_channels
        self._remembers = spec.num_stacked_frames > 1
        self._counts_passes = self._remembers and board.counts_passes
        num_planes = board.num_planes + 2 * self._remembers + self._counts_passes + board.has_chance
        shape = board.height * board.width, num_planes
        super().__init__(
            spec,
            shape,
            value_support,
            reward_support,
            has_chance=board.has_chance,
            soft_ends=board.soft_ends,
            # Without the passes, it cannot predict the end.
            pays_only_at_end=board.pays_only_at_end and self._remembers,
        )
        self.allows_bfloat16 = bool(board.is_binary.all())
        self._board = board.height, board.width
        num_dense = board.num_unplaced_actions if move_head else spec.num_actions
        self._parts = num_dense, num_dense, sum(self._scalars)
        num_inputs = num_planes + 2 + NUM_LINE_PLANES * bool(line_size)
        planes = replace(spec, observation_shape=(num_inputs, *self._board), num_stacked_frames=1)
        gains = torch.ones(num_planes + 2)
        gains[: board.num_planes][torch.tensor(board.is_number)] = NUMBER_GAIN
        self.register_buffer("gains", gains, persistent=False)
        self.view, self.slots = BoardView(board), ActionSlots(board)
        if pooled_transition:
            self.transition = PooledTransition(board, num_planes)
        else:
            self.transition = ChangeTransition(board, num_planes, pools=self._remembers)
        self.tower = Tower(replace(towers, spec=planes), num_blocks, sum(self._parts))
        self.tower_shape = TowerShape(shape[0], num_inputs, channels, self._board)
        self.policy_square = zero_init(nn.Linear(channels, board.num_square_options))
        self.legal_square = zero_init(nn.Linear(channels, board.num_square_options))
        self.pooled, width = None, channels
        if global_pooling:
            width, norm = towers.head_hidden_size, "batch" if towers.norm == "batch" else "none"
            self.pooled = Trunk(2 * channels, [width], norm)
            self.tower.init_sparse()
        self.anywhere = zero_init(nn.Linear(width, sum(self._scalars)))
        self.legal_anywhere = None
        if pooled_legality:
            self.legal_anywhere = zero_init(nn.Linear(channels, board.num_square_options))
        self.sums = PlaneSums(board, value_support.size) if plane_sums else None
        self.policy_moves = MoveHead(board, channels) if move_head else None
        self.legal_moves = MoveHead(board, channels) if move_head else None
        self.lines = Lines(*self._board, num_planes + 2, line_size) if line_size else None
        if board.has_chance and board.weighs_risks:
            self.add_risks(HIDDEN_SIZE)

    def _install_tower(self, tower: nn.Module) -> None:
        self.tower.representation = SquareTower(tower)

    @property
    def feature_shape(self) -> tuple[int, ...]:
        """That of the tower, since a latent holds only the position."""
        return self.tower.towers.latent_shape

    def observe(self, observation: Tensor) -> tuple[Tensor, Tensor]:
        """Returns the positions and players of observations `[B, *O]`."""
        frames = self.frames(observation)
        position, player = self.view(frames[0])
        if self._counts_passes:
            position = F.pad(position, (0, 3))  # nothing is known of earlier moves
        for frame in frames[1:]:
            mover = player
            state, player = self.view(frame)
            position = self._with_history(state, position, (mover != player).long())
        if self.has_chance:
            position = F.pad(position, (0, 1))
        return position.to(self.anywhere.weight.dtype), player

    def read(self, position: Tensor, player: Tensor) -> Reading:
        """Evaluates positions."""
        seen = self.encode(position, player)
        policy = self.policy_logits(seen)
        legal = self._legal_logits(seen)
        return Reading(policy, legal, seen.value, seen.reward, seen.end, seen.features)

    def evaluate(self, position: Tensor, player: Tensor) -> tuple[Tensor, Tensor]:
        """Returns the policy and value logits, without predicting the legal moves."""
        seen = self.encode(position, player)
        return self.policy_logits(seen), seen.value

    def tower_inputs(self, position: Tensor, player: Tensor) -> Tensor:
        """Returns `[B, I, H, W]`: the planes, the player, a 1, and any features of the lines."""
        side = player.to(position.dtype)[:, None, None].expand(-1, position.shape[1], 1)
        # The plane of ones tells empty squares from the padding.
        planes = torch.cat((position, side, torch.ones_like(side)), 2) * self.gains
        if self.lines is not None:
            planes = torch.cat((planes, self.lines(planes)), 2)
        return to_image(planes, self._board)

    def encode(self, position: Tensor, player: Tensor) -> Encoding:
        """Computes everything whose size does not depend on the number of actions."""
        features, dense = self.tower(self.tower_inputs(position, player))
        largest = features.amax(1)
        if self.pooled is None:
            overall = SQUARE_GAIN / 4 * self.anywhere(largest)
        else:
            pooled = torch.cat((largest, MEAN_GAIN * features.mean(1)), 1)
            overall = POOLED_GAIN * self.anywhere(self.pooled(pooled))
            dense = DENSE_GAIN * dense
        policy, legal, scalars = dense.split(self._parts, 1)

        value, reward, end = (scalars + overall).split(self._scalars, 1)
        if self.sums is not None:
            value = value + self.sums(position)
        end = RULE_GAIN * end[:, 0]
        return Encoding(position, player, features, largest, policy, legal, value, reward, end)

    def policy_logits(self, seen: Encoding) -> Tensor:
        """Returns `[B, A]`."""
        return self._logits(seen, seen.dense_policy, self.policy_square, self.policy_moves)

    def _legal_logits(self, seen: Encoding) -> Tensor:
        allowed = None if self.legal_anywhere is None else self.legal_anywhere(seen.largest)
        logits = self._logits(seen, seen.dense_legal, self.legal_square, self.legal_moves, allowed)
        return RULE_GAIN * logits

    def _logits(
        self,
        seen: Encoding,
        dense: Tensor,
        by_square: nn.Linear,
        by_move: MoveHead | None,
        offset: Tensor | None = None,
    ) -> Tensor:
        slots = self.slots.locate(seen.position, seen.player)
        local = self.slots(by_square, seen.features, seen.position, slots, offset)
        others = dense if by_move is None else by_move(seen.features, seen.player, dense)
        return others.add(local, alpha=SQUARE_GAIN)

    def hand_over(self, position: Tensor, passes: Tensor) -> Tensor:
        """Returns the game's own planes, in the other player's view where `passes` is 1."""
        return self.view.hand_over(position, passes)

    def follow(self, position: Tensor, state: Tensor, passes: Tensor) -> Tensor:
        """Hands `state` over, and adds the planes that the network keeps itself."""
        state = self.view.hand_over(state, passes)
        if self._remembers:
            state = self._with_history(state, position, passes)
        return F.pad(state, (0, 1), value=1.0) if self.has_chance else state

    def _with_history(self, state: Tensor, before: Tensor, turns: Tensor) -> Tensor:
        """Adds the planes of the move from `before`. `turns` `[B]` is 1 if the player changed."""
        state = self.view.with_last_move(state, before, turns)
        if not self._counts_passes:
            return state
        is_pass = state[..., -2:].amax((1, 2), keepdim=True) == 0.0
        earlier = before[..., state.shape[2], None]
        count = (earlier + 1.0).clamp(max=self.spec.num_stacked_frames) * is_pass
        return torch.cat((state, count.to(state.dtype)), 2)


def build(config: ResNetConfig, spec: NetworkSpec, **supports: Support) -> BoardNetwork:
    """Builds the network from its settings."""
    towers = replace(resnet_options(config, spec)["towers"], spatial_policy=False)
    return construct(
        BoardNetwork,
        config,
        spec,
        towers=towers,
        num_blocks=config.num_blocks,
        global_pooling=config.global_pooling,
        pooled_legality=config.pooled_legality,
        pooled_transition=config.pooled_transition,
        plane_sums=config.plane_sums,
        move_head=config.move_head,
        line_size=config.line_size,
        **supports,
    )
