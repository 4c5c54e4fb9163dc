"""The interface of a learned transition, which is supervised by real steps.

Shapes: `B` batch size, `*S` state shape.
"""

from collections.abc import Iterator
from typing import NamedTuple, Protocol

from torch import Tensor, nn

TRANSITION_LOSSES = ("next_frame", "reward", "frame_end")
"""The names that the losses of a layout's transition may have."""
EXACT = 0.1
"""An entry of a state that is predicted within this counts as exact."""


class Outcome(NamedTuple):
    """The real or predicted result of an action. A transition leaves out what it does not model."""

    state: Tensor
    """`[B, *S]` the next state, in the view of the player who acted."""
    reward: Tensor | None = None
    """`[B]` for that player."""
    continues: Tensor | None = None
    """`[B]` the probability that the episode continues."""
    stays: Tensor | None = None
    """`[B]` (bool) whether the same player moves again."""


class Transition[Prediction](Protocol):
    """A module that predicts the result of an action, and knows how to be trained.

    `Prediction` is the type of its raw outputs: a tensor, or a `NamedTuple` of them.
    """

    def __call__(self, state: Tensor, player: Tensor | None, action: Tensor) -> Prediction:
        """Predicts the result of the actions of the players `[B]`, who are None if there is one."""

    def outcome(self, prediction: Prediction, chance: Tensor | None = None) -> Outcome:
        """Converts a prediction to the outcome that a search continues from.

        Args:
            chance: `[B]` uniform random numbers, for a transition that samples its outcomes.
        """

    def losses(self, prediction: Prediction, real: Outcome) -> dict[str, Tensor]:
        """Returns the `[B]` losses of a prediction by name. Each is logged as `<name>_loss`."""

    def parameters(self) -> Iterator[nn.Parameter]:
        """Yields its weights."""


def is_exact(predicted: Tensor, real: Tensor) -> Tensor:
    """Returns `[B]` whether the states `[B, *S]` agree in every entry."""
    return ((predicted - real).abs() < EXACT).flatten(1).all(1)
