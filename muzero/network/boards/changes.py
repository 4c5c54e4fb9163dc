"""MuZero on the positions of a two-player game, with a transition that predicts their changes.

Shapes: `B` batch size, `K` unroll steps, `A` actions, `N` squares or counts, `P` planes. A position
is `[B, N, P]`, and `player` is `[B]` (int64).
"""

from abc import abstractmethod
from collections.abc import Iterator, Mapping
from typing import NamedTuple

import torch
from torch import Tensor
from torch.nn import functional as F

from muzero.config.networks import NetworkConfig
from muzero.network.base import (
    ILLEGAL_PENALTY,
    LEAST_LEGAL_LOGIT,
    MuZeroNetwork,
    NetworkOutput,
    NetworkSpec,
    Unrolled,
)
from muzero.network.support import Support
from muzero.network.transition import Outcome, Transition

RULE_GAIN = 2.0
"""Factor of the logits of legal moves and of the game's end, which must saturate."""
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


class Change(NamedTuple):
    """What the transition of a board game predicts."""

    position: Tensor
    """`[B, N, ...]` the next position in the mover's view, in a form of the transition's choice."""
    turn: Tensor
    """`[B]` logits that the same player moves again."""


class ChangesNetwork(MuZeroNetwork):
    """Predicts the next position, rounds it, and evaluates it like a real one.

    A correct prediction therefore adds no error with depth.

    A latent is the flattened position, the player to move, and whether the game has ended. The
    value of a position that has just ended is learned, so that it makes up for an uncertain reward.
    Values and rewards after that are 0.

    In a game with chance, a predicted position is marked as an afterstate. Its value is trained on
    what really followed, and so averages over the outcomes.

    Args:
        shape: `(N, P)`.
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
    ) -> None:
        super().__init__()
        self.has_chance = has_chance
        self.spec, self.value_support, self.reward_support = spec, value_support, reward_support
        self._shape, self.latent_shape = shape, (shape[0] * shape[1] + 2,)

    @abstractmethod
    def observe(self, observation: Tensor) -> tuple[Tensor, Tensor]:
        """Returns the positions and players of observations."""

    @abstractmethod
    def read(self, position: Tensor, player: Tensor) -> Reading:
        """Evaluates positions."""

    @abstractmethod
    def hand_over(self, position: Tensor, passes: Tensor) -> Tensor:
        """Returns what the transition predicts of positions.

        It is shown in the other player's view where `passes` `[B]` (int64) is 1.
        """

    @abstractmethod
    def follow(self, position: Tensor, state: Tensor, passes: Tensor) -> Tensor:
        """Returns the positions after moves from `position`, given the `state` of their outcome."""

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
        change = self.transition(position, player, action)
        position, player = self.after(position, self.transition.outcome(change), player)
        reading, is_playing = self.read(position, player), phase == PLAYING
        phase = torch.where(is_playing, ENDED * (reading.end > 0.0), PAST_THE_END)
        is_paid = is_playing
        sees_passes = self.spec.num_stacked_frames > 1  # otherwise it cannot predict the end
        if sees_passes and self.spec.board is not None and self.spec.board.pays_only_at_end:
            # Each possible end would add a little reward, so a winner would never pass.
            is_paid = phase == ENDED
        return NetworkOutput(
            _packed(position, player, phase),
            reading.reward * is_paid[:, None],
            reading.value * is_playing[:, None],
            reading.policy - ILLEGAL_PENALTY * (reading.legal < LEAST_LEGAL_LOGIT),
            change.turn if self.spec.has_turn_head else None,
        )

    def unroll(self, observation: Tensor, action: Tensor) -> Unrolled:
        """Unrolls along the actions `[K, B]`; see `unroll_rules`."""
        return self.unroll_rules(observation, action)[0]

    def unroll_rules(
        self, observation: Tensor, action: Tensor, stays: Tensor | None = None
    ) -> tuple[Unrolled, Reading, Change]:
        """Predicts the positions along the actions `[K, B]`, and evaluates them all at once.

        Args:
            stays: `[K, B]` 1 where the same player really moved again, 0 where the other one did,
                and -1 where the prediction decides, as it does by default.

        Returns:
            The usual outputs, the reading of the `K + 1` steps with a leading axis for them, and
                the transition's prediction of the first move.
        """
        positions, players = ([each] for each in self.observe(observation))
        changes = []
        for step, played in enumerate(action):
            change = self.transition(positions[-1], players[-1], played)
            outcome = self.transition.outcome(change._replace(position=change.position.float()))
            if stays is not None and not self.has_chance:
                same = torch.where(stays[step] < 0.0, change.turn, stays[step]) > 0.0
                outcome = outcome._replace(stays=same)
            position, player = self.after(positions[-1], outcome, players[-1])
            changes.append(change)
            positions.append(position)
            players.append(player)
        position, player = torch.cat(positions), torch.cat(players)
        steps = len(positions), len(observation)
        reading = Reading(*(each.unflatten(0, steps) for each in self.read(position, player)))
        turns = torch.stack([change.turn for change in changes])
        if stays is not None and self.has_chance and self.spec.has_turn_head:
            # The true turn would reveal the outcome, so the value changes its sign instead.
            differs = ((stays >= 0.0) & ((stays > 0.0) != (turns > 0.0))).cumsum(0) % 2
            is_opposite = F.pad(differs, (0, 0, 1, 0))[..., None] == 1
            value = torch.where(is_opposite, reading.value.flip(2), reading.value)
            reading = reading._replace(value=value)
        unrolled = Unrolled(
            _packed(position, player, torch.zeros_like(player)).unflatten(0, steps),
            reading.policy,
            reading.value,
            reading.reward[1:],
            turns if self.spec.has_turn_head else None,
        )
        return unrolled, reading, changes[0]

    def _unpacked(self, latent: Tensor) -> tuple[Tensor, Tensor, Tensor]:
        position = latent[:, :-2].unflatten(1, self._shape)
        return position, latent[:, -2].long(), latent[:, -1]


def _packed(position: Tensor, player: Tensor, phase: Tensor) -> Tensor:
    flags = (each[:, None].to(position.dtype) for each in (player, phase))
    return torch.cat((position.flatten(1), *flags), 1)


def unmet(config: NetworkConfig, spec: NetworkSpec, own: Mapping[str, bool]) -> Iterator[str]:
    """Yields a message if a shared requirement, or one of a subclass's `own`, is not met."""
    requirements = {
        **own,
        "network.num_chance_codes=0": config.num_chance_codes == 0,
        "network.projection_size=0": config.projection_size == 0,
    }
    if missing := [name for name, is_met in requirements.items() if not is_met]:
        yield (
            f"network.transition is 'changes'; it needs {' and '.join(missing)}; change that, or "
            "set network.transition=latent"
        )
