"""Layers for factored actions, in which actions that share a choice also share parameters.

An action index is read in mixed radix, with the first factor most significant. OpenSpiel's
backgammon has the factors (2, 26, 26): action `a` consists of the dice order `a // 676` and the
points `a // 26 % 26` and `a % 26` of two checkers.

Shapes: `B` batch size, `A` actions, `F` sum of the factors, `W` embedding size.
"""

from math import prod

import torch
from torch import Tensor, nn
from torch.nn import functional as F


def choices_of(num_actions: int, factors: tuple[int, ...]) -> Tensor:
    """Returns the `[A, F]` concatenated one-hot encodings of each action's choices.

    Raises:
        ValueError: If the product of the factors is not the number of actions.
    """
    if prod(factors) != num_actions:
        raise ValueError(
            f"action_factors={factors} make {prod(factors)} actions, but there are "
            f"{num_actions}; leave them empty, or make their product the number of actions"
        )
    rest = torch.arange(num_actions)
    columns: list[Tensor] = []
    for factor in reversed(factors):
        columns.insert(0, F.one_hot(rest % factor, factor))
        rest = rest // factor
    return torch.cat(columns, 1).float()


class FactoredRows(nn.Module):
    """Action embedding that sums a vector for the action and one for each of its choices.

    The per-action vectors (`own`) start at 0. `init_rows` initializes the per-choice vectors
    (`shared`).
    """

    choices: Tensor

    def __init__(self, num_actions: int, num_columns: int, factors: tuple[int, ...]):
        super().__init__()
        self.register_buffer("choices", choices_of(num_actions, factors), persistent=False)
        self.own = nn.Parameter(torch.zeros(num_actions, num_columns))
        self.shared = nn.Parameter(torch.zeros(sum(factors), num_columns))
        self.num_factors = len(factors)

    @property
    def weight(self) -> Tensor:
        """The `[A, W]` embedding table, as in `nn.Embedding`."""
        return torch.addmm(self.own, self.choices, self.shared)

    def forward(self, action: Tensor) -> Tensor:
        """Embeds actions `[B]` (int64) as `[B, W]`."""
        # ONNX Runtime 1.20 optimizes a product with an indexed tensor incorrectly.
        choices = F.embedding(action, self.choices)
        return torch.addmm(F.embedding(action, self.own), choices, self.shared)


class FactoredLinear(nn.Linear):
    """Linear layer whose first `A` outputs are action logits, with shared weights per choice.

    `weight` and `bias` hold only the per-output part. `whole_weight` includes the shared part.
    """

    choices: Tensor

    def __init__(
        self, num_inputs: int, num_outputs: int, num_actions: int, factors: tuple[int, ...]
    ):
        super().__init__(num_inputs, num_outputs)
        choices = F.pad(choices_of(num_actions, factors), (0, 0, 0, num_outputs - num_actions))
        self.register_buffer("choices", choices, persistent=False)
        self.shared = nn.Parameter(torch.zeros(sum(factors), num_inputs))

    def whole_weight(self) -> Tensor:
        """Returns the effective weight matrix `[outputs, inputs]`."""
        return torch.addmm(self.weight, self.choices, self.shared)

    def forward(self, x: Tensor) -> Tensor:
        """Maps `[B, inputs]` to `[B, outputs]`."""
        return F.linear(x, self.whole_weight(), self.bias)


def action_rows(
    num_actions: int, num_columns: int, factors: tuple[int, ...]
) -> nn.Embedding | FactoredRows:
    """Returns an action embedding, which is factored unless `factors` is empty."""
    if factors:
        return FactoredRows(num_actions, num_columns, factors)
    return nn.Embedding(num_actions, num_columns)


def init_rows(rows: nn.Embedding | nn.Linear | FactoredRows, std: float) -> None:
    """Initializes an embedding so that its vectors have standard deviation `std`."""
    if isinstance(rows, FactoredRows):
        nn.init.normal_(rows.shared, std=std / rows.num_factors**0.5)
    else:
        nn.init.normal_(rows.weight, std=std)


@torch.no_grad()
def scale_rows(rows: nn.Embedding | nn.Linear | FactoredRows, scale: Tensor) -> None:
    """Multiplies every vector of an embedding by `scale` `[W]`, in place."""
    if isinstance(rows, nn.Linear):
        rows.weight.mul_(scale[:, None])
    else:
        parts = (rows.own, rows.shared) if isinstance(rows, FactoredRows) else (rows.weight,)
        for part in parts:
            part.mul_(scale)


def action_outputs(
    num_inputs: int, num_outputs: int, num_actions: int, factors: tuple[int, ...]
) -> nn.Linear:
    """Returns a linear layer that starts with the action logits, factored if there are factors."""
    if factors:
        return FactoredLinear(num_inputs, num_outputs, num_actions, factors)
    return nn.Linear(num_inputs, num_outputs)


def weight_of(layer: nn.Linear) -> Tensor:
    """Returns the effective weight matrix of a plain or factored linear layer."""
    return layer.whole_weight() if isinstance(layer, FactoredLinear) else layer.weight
