"""The network's seam: three functions of the paper and the spec they are built from.

Letters: `B` positions, `A` actions, `S` atoms of a support, `*O` observation shape, `*L` latent shape, `K` unrolled steps.
"""

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Any, NamedTuple

import torch
from torch import Tensor, nn

from muzero.envs.actions import PLAIN, ActionSpec
from muzero.network.auxiliary import SimSiam
from muzero.network.layers import ConvNorm, halve_gradient
from muzero.network.support import Support


@dataclass(frozen=True, slots=True, kw_only=True)
class NetworkSpec:
    """What a network has to know of its environment."""

    observation_shape: tuple[int, ...]
    """`(features,)` or `(channels, height, width)` of a stacked observation."""
    observation_scale: float = 1.0
    """Observations are multiplied by this after the cast to float: 1/255 for uint8 images."""
    num_actions: int
    """`A`."""
    actions: ActionSpec = PLAIN
    """What an action is; see `EnvSpec.actions`."""
    action_factors: tuple[int, ...] = ()
    """See `EnvSpec.action_factors`."""
    chance_channels: tuple[int, ...] = ()
    """Places of an observation's first axis that show what chance did last, and nothing else; see `EnvSpec.chance_channels`."""
    num_players: int = 1
    """1 or 2."""
    has_turn_head: bool = False
    """Whether a player may move twice in a row, so that the network predicts who moves next."""
    return_bounds: tuple[float, float] | None = None
    """Lowest and highest return in training units; supports that the settings leave open fit them."""


class NetworkOutput(NamedTuple):
    """Outputs for `B` positions; logits, as the loss needs them."""

    latent: Tensor
    """`[B, *L]` hidden state, scaled to [0, 1]."""
    reward_logits: Tensor | None
    """`[B, S_r]` reward of the edge that led here; None from `initial_inference`."""
    value_logits: Tensor
    """`[B, S_v]` value seen by the player to move."""
    policy_logits: Tensor
    """`[B, A]`; where actions are rows, what `read_policy` gives."""
    turn_logit: Tensor | None
    """`[B]` logit that the mover of the edge that led here moves again; None without a turn head or edge."""


class ChanceUnrolled(NamedTuple):
    """What a network with chance codes says besides, along `K` unrolled steps; `M` codes."""

    chance_logits: Tensor
    """`[K, B, M]` logits of sigma at the afterstate behind the action of step k."""
    afterstate_value_logits: Tensor
    """`[K, B, S_v]` value of that afterstate, seen by who acted at step k."""
    embedding: Tensor
    """`[K, B, M]` the encoder's answer for the positions k and k+1."""
    code: Tensor
    """`[K, B, M]` the nearest code, one-hot, without gradient: what came."""


class Unrolled(NamedTuple):
    """A network's answer along `K` unrolled steps."""

    latents: Tensor
    """`[K+1, B, *L]`."""
    policy_logits: Tensor
    """`[K+1, B, A]`."""
    value_logits: Tensor
    """`[K+1, B, S_v]`."""
    reward_logits: Tensor
    """`[K, B, S_r]` of the edges from step k to k+1."""
    turn_logits: Tensor | None
    """`[K, B]` of the same edges; None without a turn head."""
    chance: ChanceUnrolled | None = None
    """Of a network with chance codes; None without."""


Step = Callable[[Tensor, Any], tuple[Tensor, Tensor, Tensor | None]]
"""See `MuZeroNetwork.step`; of any choice."""


class MuZeroNetwork(nn.Module, ABC):
    """Representation h, dynamics g and prediction f (MuZero, section 3)."""

    spec: NetworkSpec
    value_support: Support
    reward_support: Support
    latent_shape: tuple[int, ...]
    simsiam: SimSiam | None
    """Projection of latents for the consistency loss; None until a network is given one."""
    auxiliary_losses: nn.ModuleDict
    """Custom `muzero.learner.AuxiliaryLoss` terms by name; empty in the built-in networks."""
    entropy_bonus: float
    """Weight in the loss of the policy's entropy, which it is rewarded for."""

    def __init__(self) -> None:
        super().__init__()
        self.simsiam = None
        self.auxiliary_losses = nn.ModuleDict()
        self.entropy_bonus = 0.0

    @abstractmethod
    def represent(self, observation: Tensor) -> Tensor:
        """`[B, *O]` of any dtype -> latent `[B, *L]`."""

    @abstractmethod
    def step(self, latent: Tensor, action: Tensor) -> tuple[Tensor, Tensor, Tensor | None]:
        """Latent `[B, *L]` and action `[B]` (int64) or `[B, D]` -> next latent, reward logits `[B, S_r]`, turn logit `[B]` or None."""

    @abstractmethod
    def predict(self, latent: Tensor) -> tuple[Tensor, Tensor]:
        """Latent `[B, *L]` -> policy logits `[B, A]`, value logits `[B, S_v]`."""

    def project(self, latent: Tensor, with_predictor: bool) -> Tensor:
        """SimSiam's projection (and predictor) of a latent `[B, *L]` -> `[B, P]` (EfficientZero).

        Raises ValueError if the network was built without it.
        """
        if self.simsiam is None:
            raise ValueError(
                "the network has no projection: set network.projection_size above 0, or learner.consistency_loss_weight to 0"
            )
        return self.simsiam(latent, with_predictor)

    def reward(self, latent: Tensor, reward_logits: Tensor) -> Tensor:
        """`[B]` reward of the edge behind `latent` `[B, *L]`, of which `step` has given these logits."""
        return self.reward_support.decode(reward_logits)

    def reward_targets(self, reward: Tensor) -> Tensor:
        """Rewards `[K, B]` of unrolled steps -> what the reward logits have to say of them."""
        return reward

    def halved(self, latent: Tensor) -> Tensor:
        """The same latent `[B, *L]`, through which half of the gradient flows back."""
        return halve_gradient(latent)

    def scaled(self, observation: Tensor, dtype: torch.dtype) -> Tensor:
        """Observations of any dtype in floating point, times the spec's scale."""
        scale = self.spec.observation_scale
        x = observation.to(dtype)
        return x if scale == 1.0 else x * scale

    def initial_inference(self, observation: Tensor) -> NetworkOutput:
        """h, then f."""
        latent = self.represent(observation)
        policy_logits, value_logits = self.predict(latent)
        return NetworkOutput(latent, None, value_logits, policy_logits, None)

    def recurrent_inference(self, latent: Tensor, action: Tensor) -> NetworkOutput:
        """g, then f."""
        latent, reward_logits, turn_logit = self.step(latent, action)
        policy_logits, value_logits = self.predict(latent)
        return NetworkOutput(latent, reward_logits, value_logits, policy_logits, turn_logit)

    def action_value(self, latent: Tensor, action: Tensor, discount: float) -> Tensor:
        """Returns the `[B]` one-step Q-values of the model, for the player who acts."""
        output = self.recurrent_inference(latent, action)
        assert output.reward_logits is not None
        value = self.value_support.decode(output.value_logits)
        if output.turn_logit is not None:
            value = torch.where(output.turn_logit > 0.0, value, -value)
        elif self.spec.num_players == 2:
            value = -value
        return self.reward(latent, output.reward_logits) + discount * value

    def unroll(self, observation: Tensor, action: Tensor) -> Unrolled:
        """Observations `[B, *O]` and actions `[K, B]` or `[K, B, D]` -> the answer along the way, for training.

        f runs once over all steps. Gradients are halved on the way from a dynamics call into the latent before it, and
        only there. Batch norms want it to be inside of `shared_statistics`.
        """
        return self._walk(self.represent(observation), action, self.step)

    def _walk(self, latent: Tensor, choices: Iterable[Any], step: Step) -> Unrolled:
        """What follows a latent `[B, *L]` by one choice after the other, `step` being g."""
        latents, rewards, turns = [latent], [], []
        for choice in choices:
            latent, reward_logits, turn_logit = step(self.halved(latent), choice)
            latents.append(latent)
            rewards.append(reward_logits)
            if turn_logit is not None:
                turns.append(turn_logit)
        joined = torch.cat(latents)  # keeps channels last, which a stack does not
        policy_logits, value_logits = self.predict(joined)
        steps = len(latents), len(latent)
        return Unrolled(
            joined.unflatten(0, steps),
            policy_logits.unflatten(0, steps),
            value_logits.unflatten(0, steps),
            torch.stack(rewards),
            torch.stack(turns) if turns else None,
        )

    def prepare_inference(self) -> None:
        """Fold what can be folded, for good: the network gives the same answers in eval mode and cannot be trained."""
        for module in self.modules():
            if isinstance(module, ConvNorm):
                module.fold()

    def num_parameters(self) -> int:
        """Number of trained parameters."""
        return sum(p.numel() for p in self.parameters() if p.requires_grad)

    @property
    def device(self) -> torch.device:
        """Device of the parameters."""
        return next(self.parameters()).device
