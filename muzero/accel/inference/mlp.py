"""Compiled CPU evaluators for MLP networks, with one kernel call per step.

Small networks spend most of their time outside the matrix multiplications, in module calls,
dispatch and allocation. Here a call leaves Python once, writes to preallocated arrays and releases
the GIL.
"""

from collections.abc import Callable, Mapping
from typing import Any

import torch
from torch import Tensor

from muzero.accel.inference.mlp_layers import Function, TrunkPair
from muzero.accel.inference.panels import BFLOAT16_BITS, FLOAT32
from muzero.accel.interface import Answer, Rows, RowsOfActions, read_answer
from muzero.network.folding import folded, load_folded, unfolded
from muzero.network.mlp import MLPFunctions, MLPNetwork


class FusedFunctions[Network: MLPFunctions]:
    """Base of the MLP evaluators: holds a copy of the network and compiles the root inference.

    Args:
        batch_size: Maximum batch size of a step.
        bfloat16: Whether to multiply in bfloat16. Requires `bfloat16_unit()`.
        num_threads: Number of threads that split each batch.
    """

    num_spare_rows = 0

    def __init__(
        self, network: Network, *, batch_size: int, bfloat16: bool, num_threads: int = 1
    ) -> None:
        self.memory_shape = network.latent_shape
        self.memory_dtype = torch.float32
        self._unfolded = unfolded(network)
        self.network = folded(self._unfolded)
        self._batch_size = batch_size
        self._dtype, self._num_threads = BFLOAT16_BITS if bfloat16 else FLOAT32, num_threads
        self._pairs: list[TrunkPair] = []
        own = self.network
        self._f = own.prediction, own.prediction_output
        self._root = self._pair((own.representation, own.representation_output), self._f)

    def _pair(
        self, first: Function, second: Function, choices: Callable[[], Tensor] | None = None
    ) -> TrunkPair:
        """Compile two functions into one call. Without `choices`, it reads float32 observations."""
        dtype = FLOAT32 if choices is None else self._dtype
        pair = TrunkPair(self.network, first, second, choices, dtype, self._num_threads)
        self._pairs.append(pair)
        return pair

    def load(self, state: Mapping[str, Tensor]) -> None:
        """Load a training network's state dict and repack the weights."""
        load_folded(self.network, self._unfolded, state)
        for pair in self._pairs:
            pair.pack()

    @torch.inference_mode()
    def initial(self, observation: Tensor, slab: Tensor, rows: Rows | None) -> Answer:
        """Encode observations and predict their policy and value."""
        x = self.network.features(observation)
        answer = self._root.call.from_inputs(x.contiguous(), slab, rows)
        return read_answer(answer, self.network.spec.actions)


class FusedMLP(FusedFunctions[MLPNetwork]):
    """Compiled CPU evaluator for an `MLPNetwork`.

    Each output is bit-identical regardless of the rest of the batch. With bfloat16, only the matrix
    multiplications inside the tree use it. Sums, latents, head outputs and all of the root
    inference stay in float32.

    The executor looks up an action's contribution to the first layer in a table. For continuous or
    multi-discrete actions, that table is recomputed for each call.

    Args:
        options: `batch_size`, `bfloat16` and `num_threads`.
    """

    def __init__(self, network: MLPNetwork, **options: Any) -> None:
        super().__init__(network, **options)
        own = self.network
        table = torch.zeros(self._batch_size, own.hidden_sizes[0])
        self._step = self._pair(
            (own.dynamics, own.dynamics_output),
            self._f,
            lambda: table if own.spec.actions.is_row else own.action.weight,
        )

    def recurrent(self, slab: Tensor, rows: Rows) -> Answer:
        """Run one dynamics step and prediction."""
        if not isinstance(rows, RowsOfActions):
            return self._step.call.from_latents(slab, rows)
        with torch.inference_mode():
            self._step.write_choices(self.network.action(rows.numbers))
            return read_answer(self._step.call.from_latents(slab, rows), self.network.spec.actions)
