"""The interface of an evaluator: an inference copy of a network, as a search model calls it.

The fast paths in this package and the PyTorch evaluators in `muzero.inference` implement it. An
evaluator keeps latent states in a cache, the slab `[R, *M]`, which its owner allocates with one row
for each node of each tree.

Shapes: `n` batch size of a call, `A` actions, `D` action dimensions, `C` chance codes, `*O`
observation shape, `*M` stored latent shape.
"""

from collections.abc import Mapping
from typing import NamedTuple, Protocol

import numpy as np
import numpy.typing as npt
import torch
from torch import Tensor

from mcts.base import IntArray, Selection
from mcts.jit import kernel
from muzero.envs.actions import ActionSpec
from muzero.network.row_actions import read_policy

FloatArray = npt.NDArray[np.float32]


class Answer(NamedTuple):
    """Network outputs for `n` positions, on the host. Valid until the next call."""

    policy_logits: FloatArray
    """`[n, A]`."""
    value: FloatArray
    """`[n]`."""
    reward: FloatArray | None
    """`[n]` reward of the incoming edge. None at a root."""
    discount: FloatArray | None
    """`[n]` its signed discount, for gamma = 1. None at a root."""


class Rows:
    """The slab indices that a call reads and writes, and its actions, each int64 `[n]`."""

    def __init__(self, num_rows: int, device: torch.device):
        self._device = device
        self.on_host = torch.zeros(3, num_rows, dtype=torch.int64)
        """`[3, n]` tensor that holds `source`, `target` and `action`."""
        if device.type == "cuda":
            self.on_host = self.on_host.pin_memory()
        self.table = self.on_host.numpy()
        """The same memory as an array."""
        self.source, self.target, self.action = self.table
        self.addresses = tuple(view.data_ptr() for view in self.on_host)

    def fill(self, selection: Selection, num_nodes: int) -> None:
        """Set the indices and actions from a selection, for trees of `num_nodes` slab rows.

        Raises:
            ValueError: If the search has more nodes. Compiled evaluators do not check bounds.
        """
        if not _fill_rows(*selection, num_nodes, self.table):
            raise too_many_nodes(num_nodes)

    def on_device(self) -> tuple[Tensor, Tensor, Tensor]:
        """Return `source`, `target` and `action` as tensors. On a CPU they are not copied."""
        source, target, action = self.on_host.to(self._device, non_blocking=True)
        return source, target, action


@kernel
def _fill_rows(
    row: IntArray,
    parent: IntArray,
    action: IntArray,
    node: IntArray,
    num_nodes: int,
    table: npt.NDArray[np.int64],
) -> bool:
    fits = True
    for i in range(len(row)):
        fits &= parent[i] < num_nodes and node[i] < num_nodes
        first_node = row[i] * num_nodes
        table[0, i] = first_node + parent[i]
        table[1, i] = first_node + node[i]
        table[2, i] = action[i]
    return fits


class RowsOfActions(Rows):
    """`Rows` for continuous or multi-discrete actions. `action` indexes `numbers`."""

    def __init__(self, num_rows: int, device: torch.device, actions: ActionSpec):
        super().__init__(num_rows, device)
        self._order = np.arange(num_rows, dtype=np.int32)
        self.numbers = torch.from_numpy(actions.zeros(num_rows))
        """`[n, D]` the actions, on the host."""
        if device.type == "cuda":
            self.numbers = self.numbers.pin_memory()
        self._array = self.numbers.numpy()

    def fill(self, selection: Selection, num_nodes: int) -> None:
        """Set the indices and the actions `[n, D]` from a selection."""
        super().fill(selection._replace(action=self._order), num_nodes)
        self._array[:] = selection.action

    def on_device(self) -> tuple[Tensor, Tensor, Tensor]:
        """Return `source` `[n]`, `target` `[n]` and the actions `[n, D]` as tensors."""
        source, target, _ = super().on_device()
        return source, target, self.numbers.to(self._device, non_blocking=True)


class Evaluator(Protocol):
    """An inference copy of a network."""

    memory_shape: tuple[int, ...]
    """Shape `*M` of one latent state in the slab."""
    memory_dtype: torch.dtype
    num_spare_rows: int
    """Number of extra rows that the slab needs after those of the trees."""

    def load(self, state: Mapping[str, Tensor]) -> None:
        """Load a training network's state dict."""

    def initial(self, observation: Tensor, slab: Tensor, rows: Rows | None) -> Answer:
        """Evaluate observations `[n, *O]` on the device; store any latents at `rows.target`."""

    def recurrent(self, slab: Tensor, rows: Rows) -> Answer:
        """Step the latents at `rows.source` by `rows.action`; store them at `rows.target`."""


class ChanceEvaluator(Evaluator, Protocol):
    """Evaluator of a network with chance codes. States and afterstates share the slab."""

    def afterstates(self, slab: Tensor, rows: Rows) -> tuple[FloatArray, FloatArray]:
        """Step the states at `rows.source` by `rows.action` to afterstates at `rows.target`.

        Returns:
            Chance logits `[n, C]` and values `[n]` for the player who acted, on the host. They are
                valid until the next call.
        """

    def states(self, slab: Tensor, rows: Rows) -> Answer:
        """Step the afterstates at `rows.source` by the codes `rows.action` to `rows.target`."""


def read_answer(answer: Answer, actions: ActionSpec) -> Answer:
    """Apply `read_policy` to the raw policy outputs of a compiled evaluator, in place."""
    if actions.num_coordinates:
        outputs = torch.from_numpy(answer.policy_logits)
        outputs.copy_(read_policy(actions, outputs))
    return answer


def too_many_nodes(num_nodes: int) -> ValueError:
    """Return the error for a search that needs more nodes than the model can store."""
    return ValueError(
        f"this model has room for {num_nodes} nodes per tree, but the search needs more; "
        "create the model with num_nodes = num_simulations + 1"
    )
