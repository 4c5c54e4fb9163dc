"""Networks with chance codes (Stochastic MuZero; Antonoglou et al., ICLR 2022).

Shapes: `B` batch size, `K` unroll steps, `M` chance codes, `S_v` value atoms, `E` input channels of
the chance encoder, `*O` observation shape, `*L` latent shape.
"""

from abc import abstractmethod

import torch
from torch import Tensor
from torch.nn import functional as F

from muzero.network.base import ChanceUnrolled, MuZeroNetwork, NetworkSpec, Unrolled


def num_encoder_channels(spec: NetworkSpec) -> int:
    """Returns the number `E` of channels or features that the chance encoder receives."""
    return len(spec.chance_channels) or 2 * spec.observation_shape[0]


def nearest_code(embedding: Tensor) -> Tensor:
    """Quantizes embeddings `[..., M]` to one-hot codes. Ties go to the lowest index.

    The codebook consists of the unit vectors, so the nearest code is that of the largest entry. The
    gradient uses the straight-through estimator, as in VQ-VAE.
    """
    code = F.one_hot(embedding.argmax(-1), embedding.shape[-1]).to(embedding.dtype)
    # The difference is exactly 0, so the code stays exactly one-hot.
    return code + (embedding - embedding.detach())


class StochasticNetwork(MuZeroNetwork):
    """Adds afterstate dynamics phi, afterstate prediction psi and a chance encoder e.

    An action leads from a state to an afterstate, `as = phi(s, a)`, with `sigma, Q = psi(as)`. A
    chance code `c` sampled from `sigma` leads to the next state, `s', r = g(as, c)`. States and
    afterstates have the same shape. In training, the encoder infers the code of each transition
    from the next observation (section 4 of the paper).
    """

    num_chance_codes: int
    """Number of chance codes `M`."""
    predicts_frames = False
    """Whether a latent state is a frame, so that a prediction can be compared with the real one."""

    @abstractmethod
    def afterstate(self, latent: Tensor, action: Tensor) -> Tensor:
        """Applies phi to latents `[B, *L]` and actions `[B]`. The result is scaled to [0, 1]."""

    @abstractmethod
    def predict_afterstate(self, afterstate: Tensor) -> tuple[Tensor, Tensor]:
        """Applies psi: returns chance logits `[B, M]` and value logits `[B, S_v]`.

        The value Q is from the point of view of the player who acted.
        """

    @abstractmethod
    def outcome(self, afterstate: Tensor, code: Tensor) -> tuple[Tensor, Tensor, Tensor | None]:
        """Applies g to afterstates and one-hot codes `[B, M]`. Returns the outputs of `step`."""

    @abstractmethod
    def embed(self, seen: Tensor) -> Tensor:
        """Maps the encoder's input `[B, E, ...]`, which `encode` builds, to `[B, M]`."""

    def encode(self, before: Tensor, after: Tensor) -> Tensor:
        """Applies e: embeds the chance outcome between consecutive observations as `[B, M]`.

        The encoder receives `after` and its difference from `before`. If the environment has
        `chance_channels`, it receives only those channels of `after`, because it would overlook the
        dice next to a move that changes much of the board.

        The embeddings are centered over the batch. A component common to all of them, from the
        initialization or from a common gradient, would give them the same code, and training rarely
        recovers from that.

        Args:
            before: `[B, *O]` floating-point observations.
            after: `[B, *O]` the next observations, or zeros where the game ended.
        """
        if self.spec.chance_channels:
            # Indexing with a list would upload it, which a CUDA graph cannot do.
            seen = torch.stack([after[:, channel] for channel in self.spec.chance_channels], 1)
        else:
            seen = torch.cat((after - before, after), 1)
        embedding = self.embed(seen)
        return embedding - embedding.mean(0)

    def step(self, latent: Tensor, action: Tensor) -> tuple[Tensor, Tensor, Tensor | None]:
        """Applies phi, then g with the most likely code, for callers that need one next state."""
        afterstate = self.afterstate(latent, action)
        chance_logits, _ = self.predict_afterstate(afterstate)
        return self.outcome(afterstate, nearest_code(chance_logits))

    def action_value(self, latent: Tensor, action: Tensor, discount: float) -> Tensor:
        """Returns the `[B]` afterstate values, which average over the chance outcomes."""
        _, value_logits = self.predict_afterstate(self.afterstate(latent, action))
        return self.value_support.decode(value_logits)

    def unroll_codes(self, observation: Tensor, action: Tensor, following: Tensor) -> Unrolled:
        """Like `unroll`, with the chance codes of the observed transitions.

        psi and f run once, on all steps together. Gradients are halved once per environment step,
        as in `unroll`. The gradients of the codes reach the encoder unscaled.

        Args:
            observation: `[B, *O]` observations at the roots.
            action: `[K, B]` actions.
            following: `[K, B, *O]` observations after the actions, or zeros after the game's end.
        """
        observation = observation.to(following.dtype)
        before = torch.cat((observation.unsqueeze(0), following[:-1]))
        steps = action.shape
        embedding = self.encode(before.flatten(0, 1), following.flatten(0, 1)).unflatten(0, steps)
        code = nearest_code(embedding)
        afterstates: list[Tensor] = []

        def step(
            latent: Tensor, choice: tuple[Tensor, Tensor]
        ) -> tuple[Tensor, Tensor, Tensor | None]:
            step_action, step_code = choice
            afterstates.append(self.afterstate(latent, step_action))
            return self.outcome(afterstates[-1], step_code)

        choices = zip(action, code, strict=True)
        unrolled = self._unroll_from(self.represent(observation), choices, step)
        chance_logits, value_logits = self.predict_afterstate(torch.cat(afterstates))
        chance = ChanceUnrolled(
            chance_logits.unflatten(0, steps),
            value_logits.unflatten(0, steps),
            embedding,
            code.detach(),
        )
        return unrolled._replace(chance=chance)
