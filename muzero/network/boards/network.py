"""MuZero on the positions of any board game.

Shapes: `B` batch size, `K` unroll steps, `A` actions, `P` planes, `C` channels, `N = H W` squares.
A position is `[B, N, P]` in the mover's view, and `player` is `[B]` (int64).
"""

from collections.abc import Iterator
from dataclasses import replace
from typing import NamedTuple

import torch
from torch import Tensor, nn

from muzero.config.networks import ResNetConfig
from muzero.network.base import MuZeroNetwork, NetworkOutput, NetworkSpec, Unrolled
from muzero.network.boards.transition import ChangeTransition
from muzero.network.boards.view import ActionSlots, BoardView
from muzero.network.frames.board_model import ILLEGAL_PENALTY, LEAST_LEGAL_LOGIT
from muzero.network.frames.squares import to_image, to_squares
from muzero.network.layers import LatentScaling, zero_init
from muzero.network.resnet import resnet_options
from muzero.network.support import Support
from muzero.network.towers import Towers

SQUARE_GAIN = 16.0
"""Factor of the outputs that all squares share, whose few weights read small features."""
RULE_GAIN = 2.0
"""Further factor of the logits of legal moves and of the game's end, which must saturate."""
PLAYING, ENDED, PAST_THE_END = 0.0, 1.0, 2.0


class Reading(NamedTuple):
    """The logits that the network reads from positions."""

    policy: Tensor
    """`[B, A]`."""
    legal: Tensor
    """`[B, A]`."""
    value: Tensor
    """`[B, S_v]`."""
    reward: Tensor
    """`[B, S_r]` for the move that led to the position."""
    end: Tensor
    """`[B]` that this move ended the game."""


class Tower(nn.Module):
    """A residual tower and the dense head on it: the part that compiled inference can replace."""

    def __init__(self, towers: Towers, num_blocks: int, num_outputs: int) -> None:
        super().__init__()
        self.towers, self.num_blocks = towers, num_blocks
        self.representation = towers.representation(towers.spec.observation_shape[0], num_blocks)
        self.scale_latent = LatentScaling()
        self.head = towers.head(num_outputs)

    def forward(self, planes: Tensor) -> tuple[Tensor, Tensor]:
        """Maps `[B, P + 2, H, W]` to features `[B, N, C]` and the head's outputs."""
        features = self.scale_latent(self.representation(planes))
        return to_squares(features), self.head(features)


class BoardNetwork(MuZeroNetwork):
    """Predicts the next position, rounds it, and evaluates it like a real one.

    A correct prediction therefore adds no error with depth. Policy and legal moves add a term from
    each action's square, whose weights all squares share, to a dense head.

    A latent is the flattened position, the player to move, and whether the game has ended. The
    value of a position that has just ended is learned, so that it makes up for an uncertain reward.
    Values and rewards after that are 0.
    """

    def __init__(
        self,
        spec: NetworkSpec,
        *,
        value_support: Support,
        reward_support: Support,
        num_blocks: int,
        towers: Towers,
    ) -> None:
        super().__init__()
        assert spec.board is not None
        self.spec, self.value_support, self.reward_support = spec, value_support, reward_support
        board, channels = spec.board, towers.num_channels
        self._board, self._num_planes = (board.height, board.width), board.num_planes
        self.latent_shape = (board.entries[0].size + 2,)
        self._scalars = value_support.size, reward_support.size, 1
        self._parts = spec.num_actions, spec.num_actions, sum(self._scalars)
        planes = replace(spec, observation_shape=(board.num_planes + 2, *self._board))
        self.view, self.slots = BoardView(board), ActionSlots(board)
        self.transition = ChangeTransition(board)
        self.tower = Tower(replace(towers, spec=planes), num_blocks, sum(self._parts))
        self.policy_square = zero_init(nn.Linear(channels, board.num_square_options))
        self.legal_square = zero_init(nn.Linear(channels, board.num_square_options))
        self.anywhere = zero_init(nn.Linear(channels, sum(self._scalars)))

    def observe(self, observation: Tensor) -> tuple[Tensor, Tensor]:
        """Returns the positions and players of observations `[B, *O]`."""
        position, player = self.view(self.scaled(observation, torch.float32))
        return position.to(self.anywhere.weight.dtype), player

    def read(self, position: Tensor, player: Tensor) -> Reading:
        """Evaluates positions."""
        side = player.to(position.dtype)[:, None, None].expand(-1, position.shape[1], 1)
        # The plane of ones tells empty squares from the padding.
        planes = torch.cat((position, side, torch.ones_like(side)), 2)
        features, dense = self.tower(to_image(planes, self._board))
        policy, legal, scalars = dense.split(self._parts, 1)
        policy = policy.add(self.slots(self.policy_square(features), player), alpha=SQUARE_GAIN)
        legal = legal.add(self.slots(self.legal_square(features), player), alpha=SQUARE_GAIN)
        scalars = scalars.add(self.anywhere(features.amax(1)), alpha=SQUARE_GAIN / 4)
        value, reward, end = scalars.split(self._scalars, 1)
        return Reading(policy, RULE_GAIN * legal, value, reward, RULE_GAIN * end[:, 0])

    def after(self, prediction: Tensor, player: Tensor, stays: Tensor) -> tuple[Tensor, Tensor]:
        """Returns the positions and players after a `prediction` of the transition.

        Args:
            stays: `[B]` (bool) whether the same player moves again; ignored if turns alternate.
        """
        passes = (~stays).long() if self.spec.has_turn_head else torch.ones_like(player)
        position = self.transition.rounded(prediction.detach())
        return self.view.hand_over(position, passes), (player + passes) % 2

    def represent(self, observation: Tensor) -> Tensor:
        """Returns the latents `[B, N P + 2]` of games that have not ended."""
        position, player = self.observe(observation)
        return _packed(position, player, torch.zeros_like(player))

    def predict(self, latent: Tensor) -> tuple[Tensor, Tensor]:
        """Returns policy and value logits. Equal logits give the value 0."""
        position, player, phase = self._unpacked(latent)
        reading = self.read(position, player)
        return reading.policy, reading.value * (phase < PAST_THE_END)[:, None]

    def step(self, latent: Tensor, action: Tensor) -> tuple[Tensor, Tensor, Tensor | None]:
        """Returns the next latent states, the reward logits and any turn logits."""
        output = self.recurrent_inference(latent, action)
        assert output.reward_logits is not None
        return output.latent, output.reward_logits, output.turn_logit

    def recurrent_inference(self, latent: Tensor, action: Tensor) -> NetworkOutput:
        """Applies dynamics and prediction, and masks the moves that it predicts to be illegal.

        Nothing is trained on those moves. Roots need no mask, because their legal moves are known.
        """
        position, player, phase = self._unpacked(latent)
        prediction, turn = self.transition(position, player, action)
        position, player = self.after(prediction, player, turn > 0.0)
        reading, is_playing = self.read(position, player), phase == PLAYING
        phase = torch.where(is_playing, ENDED * (reading.end > 0.0), PAST_THE_END)
        return NetworkOutput(
            _packed(position, player, phase),
            reading.reward * is_playing[:, None],
            reading.value * is_playing[:, None],
            reading.policy - ILLEGAL_PENALTY * (reading.legal < LEAST_LEGAL_LOGIT),
            turn if self.spec.has_turn_head else None,
        )

    def unroll(self, observation: Tensor, action: Tensor) -> Unrolled:
        """Unrolls along the actions `[K, B]`; see `unroll_rules`."""
        return self.unroll_rules(observation, action)[0]

    def unroll_rules(
        self, observation: Tensor, action: Tensor, stays: Tensor | None = None
    ) -> tuple[Unrolled, Reading, Tensor]:
        """Predicts the positions along the actions `[K, B]`, and evaluates them all at once.

        Args:
            stays: `[K, B]` 1 where the same player really moved again, 0 where the other one did,
                and -1 where the prediction decides, as it does by default.

        Returns:
            The usual outputs, the reading of the `K + 1` steps with a leading axis for them, and
                the transition's prediction `[B, N, P]` of the first move.
        """
        positions, players = ([each] for each in self.observe(observation))
        predictions, turns = [], []
        for step, played in enumerate(action):
            prediction, turn = self.transition(positions[-1], players[-1], played)
            same = turn > 0.0
            if stays is not None:
                same = torch.where(stays[step] < 0.0, same, stays[step] > 0.0)
            position, player = self.after(prediction.float(), players[-1], same)
            positions.append(position)
            players.append(player)
            predictions.append(prediction)
            turns.append(turn)
        position, player = torch.cat(positions), torch.cat(players)
        steps = len(positions), len(observation)
        reading = Reading(*(each.unflatten(0, steps) for each in self.read(position, player)))
        unrolled = Unrolled(
            _packed(position, player, torch.zeros_like(player)).unflatten(0, steps),
            reading.policy,
            reading.value,
            reading.reward[1:],
            torch.stack(turns) if self.spec.has_turn_head else None,
        )
        return unrolled, reading, predictions[0]

    def _unpacked(self, latent: Tensor) -> tuple[Tensor, Tensor, Tensor]:
        position = latent[:, :-2].unflatten(1, (-1, self._num_planes))
        return position, latent[:, -2].long(), latent[:, -1]


def _packed(position: Tensor, player: Tensor, phase: Tensor) -> Tensor:
    flags = (each[:, None].to(position.dtype) for each in (player, phase))
    return torch.cat((position.flatten(1), *flags), 1)


def build(config: ResNetConfig, spec: NetworkSpec, **supports: Support) -> BoardNetwork:
    """Builds the network from its settings."""
    towers = replace(resnet_options(config, spec)["towers"], spatial_policy=False)
    return BoardNetwork(spec, towers=towers, num_blocks=config.num_blocks, **supports)


def problems(config: ResNetConfig, spec: NetworkSpec) -> Iterator[str]:
    """Yields a message if a requirement of predicted changes is not met."""
    requirements = {
        "a two-player game whose actions are played on a board (see docs/board_games.md)": (
            spec.board is not None
        ),
        "env.num_stacked_frames=1": spec.num_stacked_frames == 1,
        "network.downsample=1": config.downsample == 1,
        "network.num_chance_codes=0": config.num_chance_codes == 0,
        "network.projection_size=0": config.projection_size == 0,
    }
    if missing := [name for name, is_met in requirements.items() if not is_met]:
        yield (
            f"network.transition is 'changes'; it needs {' and '.join(missing)}; change that, or "
            "set network.transition=latent"
        )
