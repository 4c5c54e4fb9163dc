"""A learned model of a deterministic board game that predicts frames, not free latents.

Shapes: `B` batch size, `A` actions, `P` planes of a frame, `C` channels, `H, W` board size.
"""

from collections.abc import Iterator
from dataclasses import replace
from typing import Any

import torch
from torch import Tensor, nn
from torch.nn import functional as F

from muzero.config.networks import ResNetConfig
from muzero.frozen.networks.board_transition import BoardTransition
from muzero.network.base import (
    ILLEGAL_PENALTY,
    LEAST_LEGAL_LOGIT,
    MuZeroNetwork,
    NetworkOutput,
    NetworkSpec,
)
from muzero.network.layers import scale_latent, zero_init
from muzero.network.resnet import SQUARE_ACTIONS, acts_on_squares, resnet_options
from muzero.network.squares import to_image, to_squares
from muzero.network.support import Support
from muzero.network.towers import Towers

HEAD_SIZE = 64
HEAD_GAIN = 4.0
"""Factor of the logits of legal moves and of the game's end, which must saturate quickly."""


class BoardModel(MuZeroNetwork):
    """MuZero in observation space, for boards whose actions are the squares and maybe a pass.

    The dynamics predict the next binary frame, round it, and encode it like a real observation, so
    that correct predictions add no error with depth. The legal moves, the reward and the end of
    the game are learned too.

    A latent is `[C + P + 1, H, W]`: the residual tower's features, the frame, and a plane that is 1
    once the game has ended.

    Args:
        num_blocks: Residual blocks of the tower.
    """

    def __init__(
        self,
        spec: NetworkSpec,
        *,
        value_support: Support,
        reward_support: Support,
        num_blocks: int,
        towers: Towers,
        transition: BoardTransition,
    ) -> None:
        super().__init__()
        self.spec, self.value_support, self.reward_support = spec, value_support, reward_support
        num_planes = spec.observation_shape[0]
        heads = replace(towers, num_channels=towers.num_channels + num_planes + 1)
        self.latent_shape, size = heads.latent_shape, heads.num_channels
        self.transition = transition
        self.representation = towers.representation(num_planes, num_blocks)
        self.policy_head, self.value_head = heads.policy_head(), heads.head(value_support.size)
        self.legal_square = zero_init(nn.Linear(size, 1))
        self.legal_pass = zero_init(nn.Linear(size, 1))
        self.outcome_head = nn.Sequential(
            nn.Linear(4 * (size - 1), HEAD_SIZE),
            nn.ReLU(),
            zero_init(nn.Linear(HEAD_SIZE, reward_support.size + 2)),
        )

    def represent(self, observation: Tensor) -> Tensor:
        """Encodes frames `[B, P, H, W]` of games that have not ended."""
        return self._encode(observation.to(self.legal_square.weight.dtype))

    def step(self, latent: Tensor, action: Tensor) -> tuple[Tensor, Tensor, Tensor | None]:
        """Predicts the next frame and encodes it. Rewards are 0 once the game has ended."""
        with torch.no_grad():  # rounding has no gradient; `BoardObjective` trains the transition
            _, logits = self.transition(self.frame(latent), action)
        following = self._encode((logits > 0.0).to(latent.dtype))
        reward_logits, end_logit, turn_logit = self.outcome(latent, following)
        was_over = latent[:, -1:, 0, 0].detach()
        is_over = torch.maximum(was_over, (end_logit[:, None] > 0.0).to(was_over.dtype))
        in_last_channel = F.pad(is_over, (self.latent_shape[0] - 1, 0))
        following = following + in_last_channel[..., None, None]
        turn = turn_logit if self.spec.has_turn_head else None
        return following, reward_logits * (1.0 - was_over), turn

    def predict(self, latent: Tensor) -> tuple[Tensor, Tensor]:
        """Returns policy and value logits. Equal logits give finished games the value 0."""
        is_over = latent[:, -1:, 0, 0].detach()
        return self.policy_head(latent), self.value_head(latent) * (1.0 - is_over)

    def recurrent_inference(self, latent: Tensor, action: Tensor) -> NetworkOutput:
        """Applies dynamics and prediction, and masks the moves that it predicts to be illegal.

        The transition is never trained on those moves, so a search could exploit what it predicts
        for them. Roots do not need this mask, because their legal moves are known.
        """
        output = super().recurrent_inference(latent, action)
        is_illegal = self.legal_logits(output.latent) < LEAST_LEGAL_LOGIT
        return output._replace(policy_logits=output.policy_logits - ILLEGAL_PENALTY * is_illegal)

    def frame(self, latent: Tensor) -> Tensor:
        """Returns the frames `[B, P, H, W]` that latents contain."""
        return latent[:, -1 - self.spec.observation_shape[0] : -1]

    def legal_logits(self, latent: Tensor) -> Tensor:
        """Returns the logits `[B, A]` that each action is legal."""
        squares = to_squares(latent)
        logits = torch.cat(
            (self.legal_square(squares)[..., 0], self.legal_pass(squares.amax(1))), 1
        )
        return HEAD_GAIN * logits[:, : self.spec.num_actions]

    def outcome(self, latent: Tensor, following: Tensor) -> tuple[Tensor, Tensor, Tensor]:
        """Predicts a move's outcome from each channel's maximum and total, before and after it.

        Returns:
            The reward logits `[B, S_r]`, the logits `[B]` that the game ends, and the logits `[B]`
                that the same player moves again.
        """
        # The last channel is left out, because it depends on this prediction.
        both = torch.cat((to_squares(latent)[..., :-1], to_squares(following)[..., :-1]), 2)
        summary = torch.cat((both.amax(1), both.sum(1) / self.latent_shape[1]), 1)
        outputs = self.outcome_head(summary)
        return outputs[:, :-2], HEAD_GAIN * outputs[:, -2], outputs[:, -1]

    def _encode(self, frame: Tensor) -> Tensor:
        features = scale_latent(self.representation(frame)).to(frame.dtype)
        parts = features, frame, torch.zeros_like(frame[:, :1])
        # Concatenating along the channel axis would return a channels-first tensor.
        return to_image(torch.cat([to_squares(part) for part in parts], 2), frame.shape[2:])


def build(config: ResNetConfig, spec: NetworkSpec, **supports: Support) -> BoardModel:
    """Builds the network from its settings."""
    options: dict[str, Any] = resnet_options(config, spec) | supports
    transition = BoardTransition(
        spec.observation_shape,
        config.transition_size,
        options.pop("num_dynamics_blocks"),
        config.scan_size,
        config.region_planes,
    )
    return BoardModel(spec, transition=transition, **options)


def problems(config: ResNetConfig, spec: NetworkSpec) -> Iterator[str]:
    """Yields a message for each requirement of predicted boards that is not met."""
    requirements = {
        SQUARE_ACTIONS: acts_on_squares(config, spec),
        "observations whose entries are booleans": spec.is_binary,
        "env.num_stacked_frames=1": spec.num_stacked_frames == 1,
        "network.num_chance_codes=0": config.num_chance_codes == 0,
    }
    if missing := [name for name, is_met in requirements.items() if not is_met]:
        yield (
            f"network.transition is 'frames'; predicting frames needs {' and '.join(missing)}; "
            "change that, or set network.transition=latent"
        )
    if config.scan_size % 2:
        yield f"network.scan_size is {config.scan_size}; it must be even"
    if config.region_planes > (num_planes := spec.observation_shape[0]):
        yield (
            f"network.region_planes is {config.region_planes}; use at most a frame's {num_planes} "
            "planes"
        )
