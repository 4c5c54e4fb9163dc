"""MLP networks on the CPU for the executor: one call for a whole step.

Small networks spend their time between the products: in modules, dispatch and allocation. Here a call leaves Python once,
writes to arrays that are allocated once, and holds no lock meanwhile.

Letters: `n` rows of a call, `M` chance codes.
"""

from collections.abc import Callable, Mapping
from typing import Any, Generic, TypeVar

import torch
from torch import Tensor

from muzero.inference.compiled.mlp_layers import Function, TrunkPair
from muzero.inference.compiled.panels import BFLOAT16_BITS, FLOAT32
from muzero.inference.evaluators import (
    Answer,
    FloatArray,
    Rows,
    RowsOfActions,
    folded,
    load_folded,
    read_answer,
    unfolded,
)
from muzero.network.mlp import MLPFunctions, MLPNetwork
from muzero.network.stochastic_mlp import StochasticMLP

_Network = TypeVar("_Network", bound=MLPFunctions)


class _Fused(Generic[_Network]):
    """What the evaluators of both kinds of MLP share: a copy of the network, the root, and f as what follows a state.

    Args:
        batch_size: Most rows of a step.
        bfloat16: Needs a `bfloat16_unit()`.
        num_threads: Threads that share the rows of a call.
    """

    num_spare_rows = 0

    def __init__(
        self, network: _Network, *, batch_size: int, bfloat16: bool, num_threads: int = 1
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
        """Two functions as one call: from observations, in float32, or by choices."""
        dtype = FLOAT32 if choices is None else self._dtype
        pair = TrunkPair(self.network, first, second, choices, dtype, self._num_threads)
        self._pairs.append(pair)
        return pair

    def load(self, state: Mapping[str, Tensor]) -> None:
        """See `Evaluator.load`."""
        load_folded(self.network, self._unfolded, state)
        for pair in self._pairs:
            pair.pack()

    @torch.inference_mode()
    def initial(self, observation: Tensor, slab: Tensor, rows: Rows | None) -> Answer:
        """See `Evaluator.initial`."""
        x = self.network.features(observation)
        answer = self._root.call.from_inputs(x.contiguous(), slab, rows)
        return read_answer(answer, self.network.spec.actions)


class FusedMLP(_Fused[MLPNetwork]):
    """An `MLPNetwork` on the CPU.

    A row's answer is the same bit for bit whatever rows are beside it. With bfloat16, the steps inside the tree multiply
    in that; sums, latents and heads are float32, and so is all of the root.

    The executor looks up what an action adds to the first layer; where actions are rows of numbers, each call has a table of its own.

    Args:
        options: Of all compiled MLPs.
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
        """See `Evaluator.recurrent`."""
        if not isinstance(rows, RowsOfActions):
            return self._step.call.from_latents(slab, rows)
        with torch.inference_mode():
            self._step.write_choices(self.network.action(rows.numbers))
            return read_answer(self._step.call.from_latents(slab, rows), self.network.spec.actions)


class FusedStochasticMLP(_Fused[StochasticMLP]):
    """A `StochasticMLP` on the CPU, as `FusedMLP`: phi and psi are one call, g and f another.

    States and afterstates share the slab.

    Args:
        options: Of all compiled MLPs.
    """

    def __init__(self, network: StochasticMLP, **options: Any) -> None:
        super().__init__(network, **options)
        own = self.network
        self._to_afterstate = self._pair(
            (own.afterstate_dynamics, own.afterstate_dynamics_output),
            (own.afterstate_prediction, own.afterstate_prediction_output),
            lambda: own.action.weight,
        )
        self._to_state = self._pair(
            (own.dynamics, own.dynamics_output), self._f, lambda: own.code.weight.t()
        )

    def afterstates(self, slab: Tensor, rows: Rows) -> tuple[FloatArray, FloatArray]:
        """See `ChanceEvaluator.afterstates`."""
        answer = self._to_afterstate.call.from_latents(slab, rows)
        return answer.policy_logits, answer.value

    def states(self, slab: Tensor, rows: Rows) -> Answer:
        """See `ChanceEvaluator.states`."""
        return self._to_state.call.from_latents(slab, rows)

    def recurrent(self, slab: Tensor, rows: Rows) -> Answer:
        """See `Evaluator.recurrent`; by way of sigma's most likely code, as `StochasticNetwork.step`."""
        chance_logits, _ = self.afterstates(slab, rows)
        onward = Rows(len(rows.action), slab.device)
        onward.source[:] = onward.target[:] = rows.target
        onward.action[:] = chance_logits.argmax(1)
        return self.states(slab, onward)
