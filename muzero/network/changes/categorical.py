"""The value head of two-player games, whose returns are bounded and whose model is trusted.

Shapes: `B` batch size, `K` unroll steps, `A` actions, `N` squares or counts, `P` planes. A position
is `[B, N, P]`, and `player` is `[B]` (int64).
"""

from abc import abstractmethod
from functools import partial
from typing import NamedTuple

import torch
from torch import Tensor, nn
from torch.nn import functional as F

from muzero.network.base import (
    NetworkOutput,
    NetworkSpec,
    Unrolled,
)
from muzero.network.changes.base import ChangesNetwork, Node, Step
from muzero.network.layers import zero_init
from muzero.network.structured import StructuredSpec
from muzero.network.support import Support
from muzero.network.transition import Outcome, Transition

RULE_GAIN = 2.0
"""Factor of the logits of legal moves and of the game's end, which must saturate."""
PAST_THE_END = 2.0
"""Replaces the probability that the game has ended, one move after that became certain."""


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
    features: Tensor | None = None
    """`[B, N, C]` of the squares of a board, for auxiliary losses."""


class Change(NamedTuple):
    """What the transition of a board game predicts."""

    position: Tensor
    """`[B, N, ...]` the next position in the mover's view, in a form of the transition's choice."""
    turn: Tensor
    """`[B]` logits that the same player moves again."""
    counters: Tensor | None = None
    """`[B, P, ...]` logits of how each counter changes, if the transition predicts that."""
    hidden: Tensor | None = None
    """`[B, H]` the transition's features of the position and the move, for `add_risks`."""


class CategoricalNetwork(ChangesNetwork[Tensor, Reading]):
    """Reads the value, the last reward and the end of the game from a position, as distributions.

    A latent is the flattened position, the player to move, and the probability that the game has
    ended. The value of a position that has just ended is learned, so that it makes up for an
    uncertain reward. Later values and rewards count only as far as the game goes on.

    In a game with chance, a predicted position is marked as an afterstate. Its value is trained on
    what really followed, and so averages over the outcomes. Two moves can have the same most likely
    result and different risks, so `add_risks` makes that value depend on the move too.

    Args:
        shape: `(N, P)`.
        soft_ends: Whether to keep the probability of an end instead of rounding it. With rounding,
            a series of possible wins, such as checks, is worth more than one certain win.
        pays_only_at_end: Whether to ignore the reward of a move after which the game continues.
    """

    transition: Transition[Change]

    def __init__(
        self,
        spec: NetworkSpec,
        shape: tuple[int, int],
        value_support: Support,
        reward_support: Support,
        *,
        has_chance: bool = False,
        soft_ends: bool = False,
        pays_only_at_end: bool = False,
    ) -> None:
        super().__init__()
        self.has_chance = has_chance
        self.spec = spec
        self.value_support = value_support
        self.reward_support = reward_support
        self.latent_shape = (shape[0] * shape[1] + 2,)
        self._shape = shape
        self._soft_ends = soft_ends
        self._pays_only_at_end = pays_only_at_end
        self._scalars = value_support.size, reward_support.size, 1
        self.risks: nn.Linear | None = None

    def add_risks(self, hidden_size: int) -> None:
        """Adds a layer from `Change.hidden` to the value, the reward and the end of afterstates."""
        self.risks = zero_init(nn.Linear(hidden_size, sum(self._scalars)))

    def _risks(self, change: Change) -> tuple[Tensor, Tensor, Tensor]:
        """Returns what a move adds to the logits of its value, its reward and the end."""
        assert self.risks is not None
        value, reward, end = self.risks(change.hidden).split(self._scalars, 1)
        if self.spec.has_turn_head:
            # The layer keeps the mover's view, whichever turn is predicted.
            value = torch.where(change.turn[:, None] > 0.0, value, value.flip(1))
        return value, reward, end[:, 0]

    @abstractmethod
    def follow(self, position: Tensor, state: Tensor, passes: Tensor) -> Tensor:
        """Returns the positions after moves from `position`, given the `state` of their outcome."""

    def frames(self, observation: Tensor) -> tuple[Tensor, ...]:
        """Returns the scaled numbers of each stacked frame."""
        spec = self.spec
        count = spec.num_stacked_frames
        if not (isinstance(spec, StructuredSpec) and spec.layout.is_packed):
            return self.scaled(observation, torch.float32).chunk(count, 1)
        parts = spec.unpack(observation, torch.float32).values()
        return torch.cat([x.flatten(1).unflatten(1, (count, -1)) for x in parts], 2).unbind(1)

    def after(self, position: Tensor, outcome: Outcome, player: Tensor) -> tuple[Tensor, Tensor]:
        """Returns the positions and players after an outcome of the transition."""
        assert outcome.stays is not None
        passes = (~outcome.stays).long() if self.spec.has_turn_head else torch.ones_like(player)
        return self.follow(position, outcome.state, passes), (player + passes) % 2

    def represent(self, observation: Tensor) -> Tensor:
        """Returns the latents `[B, N P + 2]` of games that have not ended."""
        position, player = self.observe(observation)
        return _packed(position, player, torch.zeros_like(player))

    def predict(self, latent: Tensor) -> tuple[Tensor, Tensor]:
        """Returns policy and value logits. Equal logits give the value 0."""
        node = self.unpack(latent)
        policy, value = self.evaluate(node.state, node.player)
        return policy, value * (_phase(latent) < PAST_THE_END)[:, None]

    def evaluate(self, position: Tensor, player: Tensor) -> tuple[Tensor, Tensor]:
        """Returns the policy and value logits of `read`. A subclass may skip its other work."""
        reading = self.read(position, player)
        return reading.policy, reading.value

    def read_values(self, position: Tensor, player: Tensor) -> Reading:
        """Like `read`, but a subclass may return `[B, 0]` for the logits of the actions."""
        return self.read(position, player)

    def value_logits(self, observation: Tensor) -> Tensor:
        """Returns the value logits `[B, S_v]` of observations."""
        return self.read_values(*self.observe(observation)).value

    def valued_step(self, latent: Tensor, action: Tensor) -> NetworkOutput:
        """Like `recurrent_inference`, without valid policy logits."""
        return self._step_with(self.read_values, latent, action)

    def unpack(self, latent: Tensor) -> Node[Tensor]:
        """Returns the positions and players."""
        return Node(latent[:, :-2].unflatten(1, self._shape), latent[:, -2].long())

    def output(self, latent: Tensor, action: Tensor, step: Step[Tensor, Reading]) -> NetworkOutput:
        """Weighs the value and the reward by the probability that the move is played at all."""
        reading = step.reading
        if self.risks is not None:
            reading = _with_risks(reading, *self._risks(step.change))
        playing = (1.0 - _phase(latent)).clamp(min=0.0)
        ends = reading.end.sigmoid() if self._soft_ends else (reading.end > 0.0).to(playing.dtype)
        phase = torch.where(playing > 0.0, _phase(latent) + playing * ends, PAST_THE_END)
        paid = playing
        if self._pays_only_at_end:
            # Each possible end would add a little reward, so a winner would never pass.
            paid = playing * (reading.end > 0.0)
        return NetworkOutput(
            _packed(step.node.state, step.node.player, phase),
            _weighted(reading.reward, paid),
            _weighted(reading.value, playing),
            step.policy,
            step.change.turn if self.spec.has_turn_head else None,
        )

    def unroll(self, observation: Tensor, action: Tensor) -> Unrolled:
        """Unrolls along the actions `[K, B]`; see `unroll_rules`."""
        return self.unroll_rules(observation, action)[0]

    def unroll_rules(
        self, observation: Tensor, action: Tensor, stays: Tensor | None = None
    ) -> tuple[Unrolled, Reading, Change]:
        """Predicts the positions along the actions `[K, B]`, and evaluates them all at once.

        Args:
            action: If it has fewer than `B` columns, only the first samples are unrolled. The
                outputs of the others are 0 after the root, and the prediction leaves them out.
            stays: Like `action`: 1 where the same player really moved again, 0 where the other one
                did, and -1 where the prediction decides, as it does by default.

        Returns:
            The usual outputs, the reading of the `K + 1` steps with a leading axis for them, and
                the transition's prediction of the first move.
        """
        positions, players = ([each] for each in self.observe(observation))
        position = positions[0][: action.shape[1]]
        player = players[0][: action.shape[1]]
        changes = []
        for step, played in enumerate(action):
            change = self.transition(position, player, played)
            outcome = self.transition.outcome(change._replace(position=change.position.float()))
            if stays is not None and not self.has_chance:
                same = torch.where(stays[step] < 0.0, change.turn, stays[step]) > 0.0
                outcome = outcome._replace(stays=same)
            position, player = self.after(position, outcome, player)
            changes.append(change)
            positions.append(position)
            players.append(player)

        position = torch.cat(positions)
        player = torch.cat(players)
        by_step = partial(_by_step, num_steps=len(action), batch_size=len(observation))
        read = self.read(position, player)
        reading = Reading(*(by_step(each) for each in read if each is not None))
        turns = torch.stack([change.turn for change in changes])
        left_out = len(observation) - action.shape[1]
        if self.risks is not None:
            value, reward, end = map(torch.stack, zip(*map(self._risks, changes), strict=True))
            margins = 0, left_out, 1, 0  # the roots follow no move
            value = F.pad(value, (0, 0, *margins))
            reward = F.pad(reward, (0, 0, *margins))
            reading = _with_risks(reading, value, reward, F.pad(end, margins))
        if stays is not None and self.has_chance and self.spec.has_turn_head:
            # The true turn would reveal the outcome, so the value changes its sign instead.
            differs = ((stays >= 0.0) & ((stays > 0.0) != (turns > 0.0))).cumsum(0) % 2
            is_opposite = F.pad(differs, (0, left_out, 1, 0))[..., None] == 1
            value = torch.where(is_opposite, reading.value.flip(2), reading.value)
            reading = reading._replace(value=value)
        unrolled = Unrolled(
            by_step(_packed(position, player, torch.zeros_like(player))),
            reading.policy,
            reading.value,
            reading.reward[1:],
            F.pad(turns, (0, left_out)) if self.spec.has_turn_head else None,
        )
        return unrolled, reading, changes[0]


def _with_risks(reading: Reading, value: Tensor, reward: Tensor, end: Tensor) -> Reading:
    return reading._replace(
        value=reading.value + value, reward=reading.reward + reward, end=reading.end + end
    )


def _by_step(x: Tensor, num_steps: int, batch_size: int) -> Tensor:
    """Reshapes the roots and the unrolled positions to `[K + 1, B, ...]`, padded with 0."""
    if len(x) == (num_steps + 1) * batch_size:
        return x.unflatten(0, (num_steps + 1, batch_size))
    roots, later = x.split((batch_size, len(x) - batch_size))
    parts = [roots]
    for step in later.chunk(num_steps):
        parts += [step, x.new_zeros(()).expand(batch_size - len(step), *x.shape[1:])]
    return torch.cat(parts).unflatten(0, (num_steps + 1, batch_size))


def _weighted(logits: Tensor, weight: Tensor) -> Tensor:
    """Scales the means of distributions by `weight` `[B]`, by mixing in the uniform one."""
    weight = weight[:, None].to(logits.dtype)
    is_mixed = weight < 1.0
    weight = weight * is_mixed  # the unused logarithms stay finite
    mixed = weight * logits.shape[1] * logits.softmax(1) + (1.0 - weight)
    return torch.where(is_mixed, mixed.log(), logits)


def _phase(latent: Tensor) -> Tensor:
    return latent[:, -1]


def _packed(position: Tensor, player: Tensor, phase: Tensor) -> Tensor:
    flags = (each[:, None].to(position.dtype) for each in (player, phase))
    return torch.cat((position.flatten(1), *flags), 1)
