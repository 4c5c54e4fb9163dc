"""The network interface: MuZero's three functions, and the unroll that trains them.

Shapes: `B` batch size, `K` unroll steps, `A` actions or policy outputs, `D` action dimensions,
`S_v` and `S_r` atoms of the value and reward supports, `*O` observation shape, `*L` latent shape.
"""

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from typing import Any, NamedTuple

import torch
from torch import Tensor, nn

from muzero.envs.actions import PLAIN, ActionSpec
from muzero.envs.symmetry import Symmetries
from muzero.layouts.base import BaseLayout
from muzero.network.auxiliary import SimSiam
from muzero.network.layers import ConvNorm, halve_gradient
from muzero.network.support import Support

BUILTIN_PACKAGES = (
    "muzero.network.",
    "muzero.layouts.",
    "muzero.algorithms.",
    "muzero.frozen.networks.",
)
"""Prefixes of the modules that define the built-in networks and their layers."""
LEAST_LEGAL_LOGIT = -1.0
"""Moves with a lower logit count as illegal. An untrained network, with 0, allows all moves."""
ILLEGAL_PENALTY = 100.0
"""Subtracted from the policy logits of those moves, so that Q-values cannot outweigh it."""


@dataclass(frozen=True, slots=True, kw_only=True)
class NetworkSpec:
    """The properties of an environment that determine a network's inputs and outputs."""

    observation_shape: tuple[int, ...]
    """`(features,)` or `(channels, height, width)` of a stacked observation."""
    observation_scale: float = 1.0
    """Observations are multiplied by this after the cast to float: 1/255 for uint8 images."""
    num_stacked_frames: int = 1
    """Number of frames along the first axis of an observation, from the oldest to the newest."""
    num_actions: int
    """Number of policy outputs `A`. For discrete actions, this is the number of actions."""
    actions: ActionSpec = PLAIN
    """The action space: discrete, multi-discrete or continuous."""
    action_factors: tuple[int, ...] = ()
    """Sizes of the choices that make up a discrete action; empty if it is not factored."""
    chance_channels: tuple[int, ...] = ()
    """Indices on an observation's first axis that show only the latest chance outcome."""
    chance_factors: tuple[int, ...] = ()
    """Sizes of the one-hot groups in those channels, which together identify the outcome."""
    shows_afterstates: bool = False
    """Whether the frames between a move and its chance outcome are stored (`env.afterstates`)."""
    symmetries: Symmetries | None = field(default=None, compare=False, repr=False)
    """Board symmetries that leave the game unchanged; None if none are known."""
    state_layout: BaseLayout | None = field(default=None, compare=False, repr=False)
    """How `network.transition=changes` reads an observation."""
    is_binary: bool = False
    """Whether all entries of an observation are 0 or 1."""
    discount: float = 1.0
    """Discount per step (gamma)."""
    num_players: int = 1
    """1 or 2."""
    num_seats: int = 0
    """Players of a game with `env.seats`; otherwise 0."""
    standardized_features: int = 0
    """Size of one observation of a seat, if the network standardizes them; otherwise 0."""
    has_turn_head: bool = False
    """Whether a player may move twice in a row, so that the network predicts who moves next."""
    takes_mask: bool = False
    """Whether the network's `root` uses action masks, so that a search has to pass them."""
    return_bounds: tuple[float, float] | None = None
    """Lowest and highest return, in training units. Supports without a set range fit them."""


class NetworkOutput(NamedTuple):
    """Outputs of one inference step. Values and rewards are logits over their supports."""

    latent: Tensor
    """`[B, *L]` latent (hidden) state. The built-in networks scale it to [0, 1]."""
    reward_logits: Tensor | None
    """`[B, S_r]` reward of the transition into this state. None from `initial_inference`."""
    value_logits: Tensor
    """`[B, S_v]` value from the point of view of the player to move."""
    policy_logits: Tensor
    """`[B, A]` logits, or the means and log standard deviations of a continuous policy."""
    turn_logit: Tensor | None
    """`[B]` logit that the player who acted moves again. None at a root or without a turn head."""


class Edge(NamedTuple):
    """All that a search needs to know about an action, like mctx's `RecurrentFnOutput`.

    The action is worth `reward + discount * value` to the player who takes it.
    """

    latent: Tensor
    """`[B, *L]` the next state."""
    reward: Tensor
    """`[B]` for the player who acts."""
    discount: Tensor
    """`[B]` signed discount: negative if the opponent moves next, and 0 if the episode ends."""
    policy_logits: Tensor
    """`[B, A]` of the next state. Actions that are predicted to be illegal there are masked."""
    value: Tensor
    """`[B]` of the next state, for its player to move."""


class ChanceUnrolled(NamedTuple):
    """Additional outputs of an unroll with `M` chance codes (Stochastic MuZero)."""

    chance_logits: Tensor
    """`[K, B, M]` logits of the chance distribution sigma after the action of step k."""
    afterstate_value_logits: Tensor
    """`[K, B, S_v]` value of that afterstate, for the player who acted at step k."""
    embedding: Tensor
    """`[K, B, M]` the chance encoder's output for the observations k and k+1."""
    code: Tensor
    """`[K, B, M]` one-hot code nearest to the embedding, without gradient: the observed outcome."""


class Unrolled(NamedTuple):
    """Outputs at the root and at `K` unrolled steps."""

    latents: Tensor
    """`[K+1, B, *L]`."""
    policy_logits: Tensor
    """`[K+1, B, A]`."""
    value_logits: Tensor
    """`[K+1, B, S_v]`."""
    reward_logits: Tensor
    """`[K, B, S_r]` for the transitions from step k to k+1."""
    turn_logits: Tensor | None
    """`[K, B]` for the same transitions. None without a turn head."""
    chance: ChanceUnrolled | None = None
    """None for a network without chance codes."""


Step = Callable[[Tensor, Any], tuple[Tensor, Tensor, Tensor | None]]
"""A dynamics function like `MuZeroNetwork.step`, whose second input can be of any type."""


class MuZeroNetwork(nn.Module, ABC):
    """Representation h, dynamics g and prediction f (MuZero, section 3)."""

    spec: NetworkSpec
    value_support: Support
    reward_support: Support
    latent_shape: tuple[int, ...]
    simsiam: SimSiam | None
    """Projection head for the consistency and contrastive losses, or None."""
    auxiliary_losses: nn.ModuleDict
    """Custom `muzero.learner.AuxiliaryLoss` terms by name; empty in the built-in networks."""
    entropy_bonus: float
    """Weight of the policy's entropy, which is subtracted from the loss."""
    shares_statistics = True
    """Whether BatchNorm uses one set of statistics for a whole unroll; see `step_norm`."""
    allows_bfloat16 = True
    """Whether `search.bfloat16` and `learner.bfloat16` apply. Otherwise it runs in float32."""
    observes_mask = False
    """Whether the latent state of `root` depends on the action mask, so an export must take it."""

    def __init__(self) -> None:
        super().__init__()
        self.simsiam = None
        self.auxiliary_losses = nn.ModuleDict()
        self.entropy_bonus = 0.0

    @abstractmethod
    def represent(self, observation: Tensor) -> Tensor:
        """Representation h: maps observations `[B, *O]` of any dtype to latents `[B, *L]`."""

    @abstractmethod
    def step(self, latent: Tensor, action: Tensor) -> tuple[Tensor, Tensor, Tensor | None]:
        """Dynamics g: predicts the result of an action.

        Args:
            latent: `[B, *L]` latent states.
            action: `[B]` (int64), or `[B, D]` if continuous or multi-discrete.

        Returns:
            The next latent states `[B, *L]`, reward logits `[B, S_r]`, and logits `[B]` that the
                same player moves again (None without a turn head).
        """

    @abstractmethod
    def predict(self, latent: Tensor) -> tuple[Tensor, Tensor]:
        """Prediction f: returns policy logits `[B, A]` and value logits `[B, S_v]` of latents."""

    @property
    def projected_shape(self) -> tuple[int, ...]:
        """Shape of the part of a latent state that `project` reads."""
        return self.latent_shape

    @property
    def feature_shape(self) -> tuple[int, ...]:
        """Shape of the features that an unroll offers to auxiliary losses."""
        return self.latent_shape

    def project(self, latent: Tensor, with_predictor: bool) -> Tensor:
        """Applies the SimSiam projection, and optionally its predictor, to latents `[B, *L]`.

        Returns:
            Projections `[B, projection_size]`.

        Raises:
            ValueError: If the network was built without a projection.
        """
        if self.simsiam is None:
            raise ValueError(
                "the network has no projection: set network.projection_size above 0, "
                "or learner.consistency_loss_weight to 0"
            )
        return self.simsiam(latent, with_predictor)

    def reward(self, latent: Tensor, reward_logits: Tensor) -> Tensor:
        """Decodes the rewards `[B]` from the logits that `step` returned for `latent`."""
        return self.reward_support.decode(reward_logits)

    def edge(self, latent: Tensor, reward_logits: Tensor) -> tuple[Tensor, Tensor | None]:
        """Returns the rewards `[B]` of `expand`, and any probabilities of continuing."""
        return self.reward(latent, reward_logits), None

    def model_weight(self) -> Tensor | None:
        """Returns the model's weight in `edge`, if that mixes it with learned action values."""
        return None

    def reward_targets(self, reward: Tensor) -> Tensor:
        """Converts the rewards `[K, B]` of an unroll into the targets of the reward head."""
        return reward

    def halved(self, latent: Tensor) -> Tensor:
        """Returns `latent` unchanged, with its gradient scaled by 1/2 (MuZero, appendix G)."""
        return halve_gradient(latent)

    def scaled(self, observation: Tensor, dtype: torch.dtype) -> Tensor:
        """Casts observations to `dtype` and multiplies them by `spec.observation_scale`."""
        scale = self.spec.observation_scale
        x = observation.to(dtype)
        return x if scale == 1.0 else x * scale

    def initial_inference(self, observation: Tensor) -> NetworkOutput:
        """Applies representation, then prediction, to observations `[B, *O]`."""
        latent = self.represent(observation)
        policy_logits, value_logits = self.predict(latent)
        return NetworkOutput(latent, None, value_logits, policy_logits, None)

    def root(self, observation: Tensor, legal: Tensor) -> NetworkOutput:
        """Like `initial_inference`, given the masks `[B, A]`; all False where they are unknown."""
        return self.initial_inference(observation)

    def recurrent_inference(self, latent: Tensor, action: Tensor) -> NetworkOutput:
        """Applies dynamics, then prediction, to latents `[B, *L]` and actions."""
        latent, reward_logits, turn_logit = self.step(latent, action)
        policy_logits, value_logits = self.predict(latent)
        return NetworkOutput(latent, reward_logits, value_logits, policy_logits, turn_logit)

    def expand(self, latent: Tensor, action: Tensor, discount: float = 1.0) -> Edge:
        """Returns the edges that leave latents `[B, *L]`, given the discount per step (gamma)."""
        return self.decode(latent, self.recurrent_inference(latent, action), discount)

    def decode(self, latent: Tensor, output: NetworkOutput, discount: float = 1.0) -> Edge:
        """Converts the `output` of a step from `latent` to an edge."""
        assert output.reward_logits is not None
        value = self.value_support.decode(output.value_logits)
        reward, continues = self.edge(latent, output.reward_logits)
        signed = torch.full_like(value, discount)
        if output.turn_logit is not None:
            signed = torch.where(output.turn_logit > 0.0, signed, -signed)
        elif self.spec.num_players == 2:
            signed = -signed
        if continues is not None:
            signed = signed * continues
        return Edge(output.latent, reward, signed, output.policy_logits, value)

    def action_value(self, latent: Tensor, action: Tensor, discount: float) -> Tensor:
        """Returns the `[B]` one-step Q-values of the model, for the player who acts."""
        edge = self.expand(latent, action, discount)
        return edge.reward + edge.discount * edge.value

    def unroll(self, observation: Tensor, action: Tensor) -> Unrolled:
        """Unrolls the model for training, from observations `[B, *O]` along `K` actions.

        Prediction runs once, on all steps together. Gradients are halved where they flow from a
        dynamics call into its input, and nowhere else. With BatchNorm, call this within
        `shared_statistics`.

        Args:
            observation: `[B, *O]` observations at the roots.
            action: `[K, B]`, or `[K, B, D]` if continuous or multi-discrete.
        """
        return self._unroll_from(self.represent(observation), action, self.step)

    def _unroll_from(self, latent: Tensor, choices: Iterable[Any], step: Step) -> Unrolled:
        """Applies the dynamics `step` to `latent` once for each choice, then predicts."""
        latents, rewards, turns = [latent], [], []
        for choice in choices:
            latent, reward_logits, turn_logit = step(self.halved(latent), choice)
            latents.append(latent)
            rewards.append(reward_logits)
            if turn_logit is not None:
                turns.append(turn_logit)
        joined = torch.cat(latents)  # unlike stack, cat preserves the channels-last format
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
        """Folds BatchNorm into the preceding layers, in place.

        The outputs in eval mode stay the same, but the network can no longer be trained.
        """
        for module in self.modules():
            if isinstance(module, ConvNorm):
                module.fold()

    def num_parameters(self) -> int:
        """Returns the number of trainable parameters."""
        return sum(p.numel() for p in self.parameters() if p.requires_grad)

    @property
    def device(self) -> torch.device:
        """Device of the parameters."""
        return next(self.parameters()).device
