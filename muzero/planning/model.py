"""The learned model of a binary layout, on states that are packed into words.

Shapes: `n` states, `S` bits and `W` words of a state, `*O` observation shape.
"""

from typing import Any

import numpy as np
import numpy.typing as npt

from mcts.base import BoolArray, FloatArray, IntArray, Selection
from mcts.graph import GraphSettings, Successors
from mcts.graph.storage import States
from muzero.config.graph import GraphConfig
from muzero.inference.entity_models import LearnedModel
from muzero.layouts.base import binary_layout
from muzero.network.base import ILLEGAL_PENALTY
from muzero.network.changes.scalar import unread_latents

WORD_BITS = 64


def idle_value(idle_reward: float | None, discount: float) -> float:
    """Returns the value of waiting forever, or 0 if that is unknown or infinite."""
    return (idle_reward or 0.0) / (1.0 - discount) if discount < 1.0 else 0.0


class PackedModel:
    """A `StateModel` that follows the median outcome, whatever the trust.

    It overwrites the first two nodes of the model's trees.

    Args:
        idle_reward: See `SearchConfig`. Values count from that of earning it forever, and rewards
            are shaped to match, so that waiting is worth 0.
    """

    def __init__(
        self, model: LearnedModel, idle_reward: float | None, config: GraphConfig | None = None
    ) -> None:
        layout = binary_layout(model.spec.state_layout)
        if layout is None:
            raise ValueError(
                "a graph search needs a layout with binary states; set graph_simulations to 0"
            )
        self.network = model
        self.config = config or GraphConfig()
        self.layout = layout
        self.num_words = -(-self.layout.size // WORD_BITS)
        self.idle_value = idle_value(idle_reward, model.discount)
        can_wait = idle_reward is not None and model.discount < 1.0
        self.settings = GraphSettings(
            discount=model.discount, depth_weight=self.config.depth_weight, can_wait=can_wait
        )

    @property
    def is_trusted(self) -> bool:
        """Whether the model's plans are worth following."""
        return (self.network.trust or 0.0) >= self.config.min_trust

    def beats_waiting(self, reward: FloatArray, terminated: BoolArray) -> BoolArray:
        """Returns `[n]` which real moves were better than idling, or may have been."""
        if not self.settings.can_wait:
            return terminated | (reward > 0.0)
        idle = self.idle_value * np.where(terminated, 1.0, 1.0 - self.network.discount)
        is_better: BoolArray = (reward > idle) & ~np.isclose(reward, idle, rtol=1e-3)
        return is_better

    def observe(self, observation: npt.NDArray[Any]) -> States:
        """Returns the states `[n, W]` of observations `[n, *O]`."""
        return self.pack(
            self.layout.states(observation, getattr(self.network.spec, "layout", None))
        )

    def pack(self, bits: BoolArray) -> States:
        """Converts `[n, S]` to `[n, W]`."""
        states = np.zeros((len(bits), self.num_words), np.uint64)
        packed = np.packbits(bits, axis=1)
        states.view(np.uint8)[:, : packed.shape[1]] = packed
        return states

    def unpack(self, states: States) -> BoolArray:
        """Reverses `pack`."""
        return np.unpackbits(states.view(np.uint8), axis=1, count=self.layout.size).view(np.bool_)

    def step(self, state: States, action: IntArray) -> Successors:
        """Evaluates any number of edges."""
        size = self.network.batch_size
        parts = [
            self._step(state[first : first + size], action[first : first + size])
            for first in range(0, len(action), size)
        ]
        return Successors(*map(np.concatenate, zip(*parts, strict=True)))

    def _step(self, state: States, action: IntArray) -> Successors:
        model = self.network
        rows = np.arange(len(action), dtype=np.int32)
        parents = np.zeros_like(rows)
        children = np.ones_like(rows)
        model.write_nodes(rows, parents, unread_latents(self.unpack(state), model.spec.num_actions))
        output = model.recurrent(Selection(rows, parents, action, children))

        # These come first, because a server's next reply overwrites this one.
        logits = output.prior_logits
        highest = logits.max(1, keepdims=True)
        legal = logits > highest - ILLEGAL_PENALTY / 2
        has_moves = highest[:, 0] > -ILLEGAL_PENALTY / 2
        continues = has_moves & (output.discount > 0.5 * model.discount)
        discount = output.discount * continues

        # Potential-based shaping makes waiting forever worth zero.
        reward = output.reward - (1.0 - discount) * self.idle_value
        value = output.value - self.idle_value

        # Best-first search favors overestimated leaves.
        value -= self.config.leaf_cost * np.abs(value)

        bits = model.read_nodes(rows, children)[:, : self.layout.size] > 0.5
        return Successors(self.pack(bits), reward, discount, value, legal)
