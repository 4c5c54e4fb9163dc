"""A network whose values come from an ensemble of action values, which a model may correct.

Shapes: `B` batch size, `L` latent size, `A` policy outputs, `*O` observation shape.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace

import torch
from torch import Tensor, nn
from torch.nn import functional as F

from muzero.algorithms.action_values.critics import ContinuousCritic, Critic, DiscreteCritic
from muzero.algorithms.action_values.ensemble import EnsembleMLP
from muzero.algorithms.action_values.moments import RunningMoments
from muzero.algorithms.action_values.transition import LARGEST_FEATURE, LatentTransition
from muzero.config.networks import ABSOLUTE_SCALES, CustomNetworkConfig, MLPConfig, NetworkConfig
from muzero.network.base import MuZeroNetwork, NetworkOutput, NetworkSpec
from muzero.network.custom import build_encoder
from muzero.network.encoders.observation import make_encoder
from muzero.network.support import Scalar, Support
from muzero.network.trust import StepValues

MIN_STD = 1e-3
SMALLEST_UNIT = 1e-12
"""Of rewards. If far larger ones follow, their squares must still fit float32."""
MIN_MASK_STD = 0.1
"""Keeps the entries of a standardized mask within `LARGEST_FEATURE`."""
MASK_WEIGHT = 16
"""A mask has at most the total variance of the other features, or of this many."""
TRUST_EXPONENT = 4
"""A model must be far better than the critics, since its errors are biases that do not cancel."""
SEARCH_TRUST = 0.5
"""Weight of a perfect model in the search. Its one-step value is as noisy as the action value."""


class ActionValueNetwork(MuZeroNetwork):
    """An ensemble of action values, a policy and a one-step model, for one player.

    The latent state holds the encoder's features, standardized by running statistics, or a learned
    embedding of them. The model predicts its change, the reward and whether the episode continues.
    In the search, an action is worth `(1 - w) Q + w (reward + discount * next value)`, where `w`
    grows with the model's measured accuracy.

    Args:
        encoder: Maps observations `[B, *O]`, as they are stored, to features `[B, num_features]`.
        hidden_sizes: Widths of the hidden layers of the critics, the policy and the model.
        embedding_size: If above 0, a linear layer and LayerNorm map the features to this size.
        observes_mask: Whether the latent state ends with the standardized action mask.
        relative_scales: Whether features and rewards are standardized however small they are.
    """

    value_scale: Tensor
    """The mean and standard deviation by which the critics' outputs are standardized."""
    errors: Tensor
    """Running mean squared errors of the model and of the critics, against one-step returns."""
    num_updates: Tensor
    """Batches that the statistics have seen, and those of them in which the outcomes differed."""
    reward_unit: Tensor | None
    """The unit of all rewards and values inside the network; 0 until a reward has been seen."""

    def __init__(
        self,
        spec: NetworkSpec,
        *,
        encoder: nn.Module,
        num_features: int,
        hidden_sizes: Sequence[int] = (128, 128),
        embedding_size: int = 0,
        observes_mask: bool = False,
        relative_scales: bool = False,
    ) -> None:
        super().__init__()
        spec = replace(spec, takes_mask=not spec.actions.num_coordinates)
        size = embedding_size or num_features
        self.num_observed = size
        """Number of leading entries of a latent state that come from the observation."""
        self.masks = RunningMoments(spec.num_actions, MIN_MASK_STD) if observes_mask else None
        self.observes_mask = observes_mask
        self.mask_gain = min(max(size, MASK_WEIGHT) / spec.num_actions, 1.0) ** 0.5
        size += spec.num_actions * observes_mask
        self.spec, self.encoder, self.latent_shape = spec, encoder, (size,)
        self.value_support, self.reward_support = Scalar(), Scalar(size=3)
        self.critic: Critic = (
            ContinuousCritic(size, hidden_sizes, spec.actions)
            if spec.actions.num_coordinates
            else DiscreteCritic(size, hidden_sizes, spec.actions, spec.num_actions)
        )
        self.dynamics = EnsembleMLP(1, [size + self.critic.action_size, *hidden_sizes, size + 2])
        self.dynamics.zero_output()
        self.embedding = nn.Linear(num_features, embedding_size) if embedding_size else None
        # Learned features would move faster than their running statistics.
        is_learned = embedding_size > 0 and any(p.requires_grad for p in encoder.parameters())
        self.features = (
            None if is_learned else RunningMoments(num_features, MIN_STD, relative=relative_scales)
        )
        self.changes = RunningMoments(size + 1, MIN_STD)
        """Moments of the change of the latent state, followed by the reward."""
        self.returns = RunningMoments(1, MIN_STD)
        self.register_buffer("value_scale", torch.tensor([0.0, 1.0]))
        self.register_buffer("errors", torch.zeros(2))
        self.register_buffer("num_updates", torch.zeros(2, dtype=torch.int64))
        self.register_buffer("reward_unit", torch.zeros(()) if relative_scales else None)

    def represent(self, observation: Tensor, legal: Tensor | None = None) -> Tensor:
        """Maps observations `[B, *O]` of any dtype, and their masks, to latent states `[B, L]`."""
        return self.with_mask(self.embedded(self.standardized(self.encoder(observation))), legal)

    def root(self, observation: Tensor, legal: Tensor) -> NetworkOutput:
        """Returns unmasked logits, so that only the true mask limits the choice.

        The value is that of the best legal action. A network that does not observe masks reports
        the best that appears legal, as saved agents always have.
        """
        latent = self.represent(observation, legal)
        policy, value = self.predict(
            latent, torch.zeros_like(legal) if self.masks is None else legal
        )
        return NetworkOutput(latent, None, value, policy, None)

    def with_mask(self, embedded: Tensor, legal: Tensor | None) -> Tensor:
        """Appends the masks `[B, A]` if they are observed. An unknown one is the mean mask."""
        if self.masks is None:
            return embedded
        if legal is None:
            return F.pad(embedded, (0, self.spec.num_actions))
        mask = self.mask_gain * self.masks(legal.float()) * legal.any(1, keepdim=True)
        return torch.cat([embedded, mask], 1)

    def standardized(self, features: Tensor) -> Tensor:
        """Applies the running statistics, if there are any, to the encoder's features."""
        if self.features is None:
            return features
        scaled: Tensor = self.features(features)
        return scaled.clamp(-LARGEST_FEATURE, LARGEST_FEATURE)

    def embedded(self, features: Tensor) -> Tensor:
        """Maps standardized features to `[B, num_observed]`."""
        if self.embedding is None:
            return features
        return F.layer_norm(self.embedding(features), (self.num_observed,))

    def predict(self, latent: Tensor, legal: Tensor | None = None) -> tuple[Tensor, Tensor]:
        """Returns the policy's parameters `[B, A]` and the values `[B, 1]` of latent states."""
        policy, value = self.critic.predict(latent, legal)
        return policy, self.from_unit(self.unscaled(value)).unsqueeze(1)

    def unscaled(self, value: Tensor) -> Tensor:
        """Converts a critic's outputs to returns, in `reward_unit`."""
        mean, std = self.value_scale.unbind()
        return torch.addcmul(mean, value.float(), std)

    def from_unit(self, x: Tensor) -> Tensor:
        """Converts rewards or values from `reward_unit` to the units of training."""
        unit = self.reward_unit
        return x if unit is None else x * torch.where(unit > 0.0, unit, 1.0)

    def to_unit(self, reward: Tensor) -> Tensor:
        """Converts a batch's rewards to `reward_unit`, which the first nonzero ones set.

        Until then the values consist of the novelty bonus, which would drown tiny rewards. Larger
        ones need no unit, because the moments of the returns grow quickly.
        """
        if (unit := self.reward_unit) is None:
            return reward
        largest = reward.abs().max()
        first = largest.clamp(min=SMALLEST_UNIT).masked_fill(largest >= MIN_STD, 1.0)
        unit.copy_(torch.where(unit > 0.0, unit, first * largest.sign()))
        return reward / torch.where(unit > 0.0, unit, 1.0)

    @property
    def transition(self) -> LatentTransition:
        """The one-step model."""
        return LatentTransition(self.dynamics, self.changes)

    def imagine(self, latent: Tensor, encoded: Tensor) -> tuple[Tensor, Tensor, Tensor]:
        """Returns the next latent states, and the rewards and probabilities of continuing `[B]`."""
        transition = self.transition
        state, reward, continues, _ = transition.outcome(transition(latent, None, encoded))
        assert reward is not None and continues is not None
        return state, reward, continues

    def model_trust(self) -> Tensor:
        """Returns a power of the fraction of the critics' squared error that the model removes."""
        model, critics = self.errors.unbind()
        return ((critics - model).clamp(min=0.0) / critics.clamp(min=1e-12)) ** TRUST_EXPONENT

    def step(self, latent: Tensor, action: Tensor) -> tuple[Tensor, Tensor, None]:
        """Returns the next latent states, and `[B, 3]` for `reward` and `edge`."""
        encoded = self.critic.encode(action, latent)
        following, reward, continues = self.imagine(latent, encoded)
        value = self.unscaled(self.critic.action_values(latent, encoded).mean(0))
        reward, value = self.from_unit(reward), self.from_unit(value)
        return following, StepValues(reward, value, continues).stack(), None

    def model_weight(self) -> Tensor:
        """Returns the model's weight in the search."""
        return SEARCH_TRUST * self.model_trust().float()

    def edge(self, latent: Tensor, reward_logits: Tensor) -> tuple[Tensor, Tensor]:
        """Returns the reward and continuation `[B]` whose backup mixes Q-value and model."""
        return StepValues.unstack(reward_logits).mix(self.model_weight())

    @torch.no_grad()
    def rescale_values(self) -> None:
        """Adopts the running moments of the returns without changing any value (PopArt)."""
        old_mean, old_std = self.value_scale.unbind()
        mean, std = self.returns.mean, self.returns.std()
        # The initial values are arbitrary, and in units that may be far from those of the rewards.
        is_first = self.num_updates[0] <= 1
        self.critic.value_outputs().rescale(
            (old_std / std).masked_fill(is_first, 1.0),
            ((old_mean - mean) / std).masked_fill(is_first, 0.0),
        )
        self.value_scale.copy_(torch.cat([mean, std]))


def build(
    config: MLPConfig | CustomNetworkConfig, spec: NetworkSpec, **supports: Support
) -> ActionValueNetwork:
    """Builds the network of a config. Only a custom class takes the supports."""
    encoder = (
        make_encoder(config, spec)
        if isinstance(config, MLPConfig)
        else build_encoder(config, spec, **supports)
    )
    return ActionValueNetwork(
        spec,
        encoder=encoder,
        num_features=encoder.num_features,
        hidden_sizes=config.hidden_sizes,
        embedding_size=config.embedding_size,
        observes_mask=bool(config.observes_mask),
        relative_scales=ABSOLUTE_SCALES not in config.compatibility,
    )


def problems(config: NetworkConfig, spec: NetworkSpec) -> Iterator[str]:
    """Yields a message for each requirement that is not met."""
    if spec.num_players > 1 or spec.shows_afterstates:
        yield (
            "network.action_values is True; it needs one player and no env.afterstates: set "
            "network.action_values=false"
        )
    if getattr(config, "observes_mask", None) and spec.actions.num_coordinates:
        yield (
            "network.observes_mask is True, but continuous actions have no mask; set "
            "network.observes_mask=false"
        )
