"""A learned model of a game of chance whose states are predicted frames, not free latents.

Shapes: `B` batch size, `F` size of a frame, `M` chance codes, `*O` frame shape.
"""

from collections.abc import Iterator, Sequence
from math import prod

import torch
from torch import Tensor, nn
from torch.nn import functional as F

from muzero.config.networks import MLPConfig
from muzero.frozen.networks.conditioning import Canonical
from muzero.frozen.networks.features_backgammon import FeatureTransition
from muzero.frozen.networks.lines_2048 import LineTransition
from muzero.network.base import NetworkSpec, Unrolled
from muzero.network.chance import StochasticNetwork
from muzero.network.factored import action_outputs, choices_of
from muzero.network.layers import zero_init
from muzero.network.mlp import Trunk
from muzero.network.support import Support

HEAD_SIZE = 64
COPY_LOGIT = 3.0
"""Initial logit with which a binary entry keeps its value."""


def num_true_codes(spec: NetworkSpec) -> int:
    """Returns the number of codes of a `FrameModel`: one per outcome, and one for the end."""
    return prod(spec.chance_factors) + 1


class FrameModel(StochasticNetwork):
    """Stochastic MuZero in observation space, supervised by the frames that the game shows.

    phi predicts the afterstate's frame, and g the next frame. The chance codes are the true
    outcomes, read from the frame's chance channels, and a last code ends the episode. Binary frames
    are rounded after every step, so errors do not accumulate with depth. One network values states
    and afterstates.

    A latent is `[F + 2]`: the frame, the reward of the pending move, and whether the episode ended.

    Args:
        hidden_sizes: Of the network that predicts policies and values.
        transition_size: Width of phi. g, whose task is simpler, has half of it.
    """

    predicts_frames = True
    patterns: Tensor
    """`[M, *O]` what each code shows in the chance channels; 0 elsewhere."""
    is_board: Tensor
    """`[*O]` 0 in the chance channels, and 1 elsewhere."""

    def __init__(
        self,
        spec: NetworkSpec,
        *,
        value_support: Support,
        reward_support: Support,
        hidden_sizes: Sequence[int],
        transition_size: int,
        norm: str,
    ) -> None:
        super().__init__()
        self.allows_bfloat16 = spec.is_binary
        self.spec, self.value_support, self.reward_support = spec, value_support, reward_support
        shape, width = spec.observation_shape, hidden_sizes[-1]
        self.latent_shape = (prod(shape) + 2,)
        self.num_chance_codes = num_true_codes(spec)
        self.trunk = Trunk(prod(shape), hidden_sizes, norm)
        self.policy_head = zero_init(
            action_outputs(width, spec.num_actions, spec.num_actions, spec.action_factors)
        )
        self.value_head = zero_init(nn.Linear(width, value_support.size))
        self.move = self._transition(transition_size, spec.num_actions, spec.action_factors)
        if spec.symmetries is not None and spec.symmetries.channels is None:
            self.move = Canonical(self.move, spec.symmetries)
        self.chance_event = self._transition(-(-transition_size // 2), 1, ())
        self.reward_head = _head(2 * shape[0], reward_support.size)
        self.chance_head = _head(prod(shape), self.num_chance_codes + 1)  # and the turn
        channels, num_outcomes = list(spec.chance_channels), self.num_chance_codes - 1
        patterns, is_board = torch.zeros(num_outcomes + 1, *shape), torch.ones(shape)
        shown = choices_of(num_outcomes, spec.chance_factors)
        patterns[:-1, channels], is_board[channels] = shown.view(num_outcomes, -1, *shape[1:]), 0.0
        self.register_buffer("patterns", patterns, persistent=False)
        self.register_buffer("is_board", is_board, persistent=False)

    def _transition(self, width: int, num_actions: int, factors: tuple[int, ...]) -> nn.Module:
        shape, chance = self.spec.observation_shape, self.spec.chance_channels
        if len(shape) == 3:
            return LineTransition(shape, width, num_actions, factors)
        return FeatureTransition(shape[0], width, num_actions, factors, chance)

    def represent(self, observation: Tensor) -> Tensor:
        """Returns the frames as latents."""
        return F.pad(observation.flatten(1).to(self.patterns.dtype), (0, 2))

    def predict(self, latent: Tensor) -> tuple[Tensor, Tensor]:
        """Returns policy and value logits. Equal logits give finished episodes the value 0."""
        hidden = self.trunk(latent[:, :-2])
        return self.policy_head(hidden), self.value_head(hidden) * (1.0 - latent[:, -1:])

    def afterstate(self, latent: Tensor, action: Tensor) -> Tensor:
        """Predicts the frames and rewards after actions."""
        frame, is_over = self._frame(latent), latent[:, -1:]
        after = self.rounded(self.moved_frame(frame, action))
        reward = self.reward_support.decode(self._reward_logits(frame, after))[:, None]
        return torch.cat((after.flatten(1), reward.to(after.dtype) * (1.0 - is_over), is_over), 1)

    def predict_afterstate(self, afterstate: Tensor) -> tuple[Tensor, Tensor]:
        """Returns chance logits, and the logits of the reward plus the discounted value."""
        frame, reward, is_over = afterstate[:, :-2], afterstate[:, -2], afterstate[:, -1]
        value = self.value_support.decode(self.value_head(self.trunk(frame))) * (1.0 - is_over)
        qvalue = reward + self.spec.discount * value
        return self.chance_head(frame)[:, :-1], self.value_support.two_hot(qvalue).log()

    def outcome(self, afterstate: Tensor, code: Tensor) -> tuple[Tensor, Tensor, Tensor | None]:
        """Predicts the next frames, given one-hot codes `[B, M]`."""
        frame = self.rounded(self.next_frame(self._frame(afterstate), code)).flatten(1)
        is_over = torch.maximum(afterstate[:, -1:], code[:, -1:])
        turn = self.chance_head(afterstate[:, :-2])[:, -1] if self.spec.has_turn_head else None
        reward_logits = self.reward_support.two_hot(afterstate[:, -2]).log()
        return torch.cat((frame, torch.zeros_like(is_over), is_over), 1), reward_logits, turn

    def embed(self, seen: Tensor) -> Tensor:
        """Returns the one-hot codes `[B, M]` of chance channels; the last one where they are 0."""
        factors, code = self.spec.chance_factors, seen.new_zeros(len(seen), dtype=torch.int64)
        for size, part in zip(factors, seen.flatten(1).split(factors, 1), strict=True):
            code = code * size + part.argmax(1)
        code = torch.where(seen.flatten(1).any(1), code, self.num_chance_codes - 1)
        return F.one_hot(code, self.num_chance_codes).to(seen.dtype)

    def encode(self, before: Tensor, after: Tensor) -> Tensor:
        """Returns the true one-hot codes `[B, M]`, given next frames that are 0 after an end."""
        return self.embed(torch.stack([after[:, index] for index in self.spec.chance_channels], 1))

    def moved_frame(self, frame: Tensor, action: Tensor) -> Tensor:
        """Predicts the afterstates `[B, *O]` of frames and actions; logits if frames are binary."""
        return self._changed(self.move, frame, action)

    def next_frame(self, afterstate: Tensor, code: Tensor) -> Tensor:
        """Predicts the frames `[B, *O]` after chance outcomes; logits if frames are binary."""
        shown = (code @ self.patterns.flatten(1)).view(afterstate.shape)
        no_action = torch.zeros(len(code), dtype=torch.int64, device=code.device)
        return self._changed(self.chance_event, afterstate * self.is_board + shown, no_action)

    def rounded(self, prediction: Tensor) -> Tensor:
        """Converts a prediction to a frame."""
        return (prediction > 0.0).to(prediction.dtype) if self.spec.is_binary else prediction

    def unroll(self, observation: Tensor, action: Tensor) -> Unrolled:
        """Takes the first of the actions `[K, B]`, up to the afterstate.

        The latents are the frame and the unrounded prediction of the afterstate. Its value is that
        of the prediction, not of the true afterstate, so that it accounts for the model's errors.
        """
        frame = observation.to(self.patterns.dtype)
        prediction = self.moved_frame(frame, action[0])
        after = self.rounded(prediction.detach()).to(frame.dtype)
        hidden = self.trunk(torch.cat((frame, after)).flatten(1))
        policy_logits = self.policy_head(hidden[: len(frame)])
        turn = self.chance_head(after.flatten(1))[None, :, -1] if self.spec.has_turn_head else None
        return Unrolled(
            torch.stack((frame, prediction)),
            torch.stack((policy_logits, torch.zeros_like(policy_logits))),
            self.value_head(hidden).unflatten(0, (2, len(frame))),
            self._reward_logits(frame, after)[None],
            turn,
        )

    def _frame(self, latent: Tensor) -> Tensor:
        return latent[:, :-2].unflatten(1, self.spec.observation_shape)

    def _changed(self, transition: nn.Module, frame: Tensor, action: Tensor) -> Tensor:
        unchanged = COPY_LOGIT * (2.0 * frame - 1.0) if self.spec.is_binary else frame
        change: Tensor = transition(frame, action)
        return unchanged + change

    def _reward_logits(self, frame: Tensor, after: Tensor) -> Tensor:
        """Predicts rewards from the total of each plane or feature, and from its change."""
        both = torch.cat((after - frame, 0.25 * after), 1)
        logits: Tensor = self.reward_head(both.sum((2, 3)) if both.dim() == 4 else both)
        return logits


def _head(num_inputs: int, num_outputs: int) -> nn.Sequential:
    return nn.Sequential(
        nn.Linear(num_inputs, HEAD_SIZE), nn.ReLU(), zero_init(nn.Linear(HEAD_SIZE, num_outputs))
    )


def build(config: MLPConfig, spec: NetworkSpec, **supports: Support) -> FrameModel:
    """Builds the network from its settings."""
    return FrameModel(
        spec,
        hidden_sizes=config.hidden_sizes,
        transition_size=config.transition_size,
        norm=config.norm,
        **supports,
    )


def problems(config: MLPConfig, spec: NetworkSpec) -> Iterator[str]:
    """Yields a message if the environment does not show the frames that supervise the model."""
    if not spec.shows_afterstates:
        yield (
            "network.transition is 'frames'; with network=mlp, predicting frames needs "
            "env.afterstates=true, which only 2048 and backgammon support. For another game, set "
            "network.transition=codes if it has chance, or else network.transition=latent"
        )
