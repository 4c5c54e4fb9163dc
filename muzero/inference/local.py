"""Search model that runs a network on one device in the current process.

Shapes: `B` batch size, `*O` observation shape.
"""

import logging
from collections.abc import Mapping
from copy import copy
from typing import Any, cast

import numpy as np
import numpy.typing as npt
import torch
from torch import Tensor

from mcts.base import ROOT_INDEX, BoolArray, FloatArray, ModelOutput, RootOutput, Selection
from muzero.accel.cuda_graph import ChanceGraphEvaluator, GraphEvaluator
from muzero.accel.interface import Answer, Evaluator, Rows, RowsOfActions
from muzero.accel.out_of_memory import SEARCH_ADVICE, explain_out_of_memory
from muzero.accel.standard_layers import has_builtin_layers
from muzero.inference.base import NetworkModel, NodeArray, check_sizes
from muzero.inference.board_evaluator import BoardEvaluator
from muzero.inference.compiled import COMPILED_MLPS, compiled_evaluator
from muzero.inference.evaluators import ModuleEvaluator, StochasticEvaluator
from muzero.inference.kernel_check import can_fold
from muzero.inference.precision import bfloat16_unit
from muzero.network.base import MuZeroNetwork
from muzero.network.chance import StochasticNetwork
from muzero.network.changes.categorical import CategoricalNetwork
from muzero.network.changes.learned_states import LearnedStateNetwork
from muzero.network.changes.scalar import ScalarNetwork, trust_of

_logger = logging.getLogger(__name__)

MAX_CPU_PARAMETERS = 1_000_000
"""Size of the largest MLP that `search.device=auto` keeps on the CPU."""
MOST_VALUED = 4096
"""Positions in one call for values, which limits its memory."""


class LocalModel(NetworkModel):
    """Inference copy of a network, caching latents for `batch_size` trees of `num_nodes` nodes.

    Trees never affect each other, and a call may use fewer than `batch_size` of them. The arrays of
    a `ModelOutput` are valid until the next call.

    Example:
        >>> model = LocalModel(network, batch_size=128, num_nodes=17, discount=0.997)
        >>> root = model.roots(observation)            # sets node 0 of each tree
        >>> output = run(search, model, root, legal)   # calls model.recurrent

    Args:
        network: Network to copy. Its current weights are used until `load` is called.
        discount: Discount per step (gamma), in (0, 1].
        bfloat16: Whether to compute and store latents in bfloat16, if the network allows it. Heads
            are decoded in float32.
        backend: `torch` calls the network's modules; `auto` uses kernels or CUDA graphs if it can.
            `strict` raises a ValueError where `auto` drops a kernel that differs from its modules.
        cuda_graph: Whether to replay steps as CUDA graphs on a CUDA device.
        num_threads: Number of CPU threads that split each batch. Does not affect results.
        version: Version of the network's current weights.
    """

    @explain_out_of_memory(SEARCH_ADVICE)
    def __init__(
        self,
        network: MuZeroNetwork,
        *,
        batch_size: int,
        num_nodes: int,
        discount: float,
        device: torch.device | str = "cpu",
        bfloat16: bool = False,
        backend: str = "auto",
        cuda_graph: bool = True,
        num_threads: int = 1,
        version: int = 0,
    ) -> None:
        check_sizes(discount, batch_size=batch_size, num_nodes=num_nodes, num_threads=num_threads)
        self.spec = network.spec
        self.batch_size, self.num_nodes, self.discount = batch_size, num_nodes, discount
        self.version = version
        self.trust = trust_of(network.state_dict()) if isinstance(network, ScalarNetwork) else None
        """The `model_weight` of a `ScalarNetwork`."""
        self.has_learned_states = isinstance(network, LearnedStateNetwork)
        """Whether its layout's states are learned, so that they cannot be drawn."""
        self.device = torch.device(device)
        self.evaluator = make_evaluator(
            network,
            self.device,
            batch_size,
            bfloat16=bfloat16,
            backend=backend,
            cuda_graph=cuda_graph,
            num_threads=num_threads,
        )
        """Backend that runs the network."""
        modules = getattr(self.evaluator, "modules", self.evaluator)
        # Compiled kernels have buffers for `batch_size` positions, and always compute the policy.
        skips_policy = type(modules) is ModuleEvaluator and isinstance(network, CategoricalNetwork)
        self._value_modules = cast("ModuleEvaluator", modules) if skips_policy else None
        self.slab = self._new_slab(batch_size)
        """Latent cache in the evaluator's format. Tree `b` starts at index `b * num_nodes`."""
        self._first_node = np.arange(batch_size, dtype=np.int64) * num_nodes
        self._rows: dict[int, Rows] = {}

    def _new_slab(self, num_trees: int) -> Tensor:
        return torch.zeros(
            num_trees * self.num_nodes + self.evaluator.num_spare_rows,
            *self.evaluator.memory_shape,
            dtype=self.evaluator.memory_dtype,
            device=self.device,
        )

    def single_tree(self, num_nodes: int) -> "LocalModel":
        """Return a model with one tree of its own, and up to `batch_size` of its edges per call.

        It shares this model's weights, also after `load`.
        """
        return self.with_trees(1, num_nodes)

    @explain_out_of_memory(SEARCH_ADVICE)
    def with_trees(self, num_trees: int, num_nodes: int) -> "LocalModel":
        """Return a model with up to `batch_size` trees of its own, which shares these weights."""
        other = copy(self)
        if isinstance(self.evaluator, GraphEvaluator):
            other.evaluator = self.evaluator.for_another_slab()
        other.num_nodes = num_nodes
        other.slab = other._new_slab(num_trees)
        other._first_node = np.arange(num_trees, dtype=np.int64) * num_nodes
        return other

    def load(self, state: Mapping[str, Tensor], version: int) -> None:
        """Load a training network's state dict and record its version."""
        self.evaluator.load(state)
        self.trust = None if self.trust is None else trust_of(state)
        self.version = version

    @explain_out_of_memory(SEARCH_ADVICE)
    def roots(self, observation: npt.NDArray[Any], rows: NodeArray | None = None) -> RootOutput:
        """Encode observations `[B, *O]` of any dtype as roots; return their logits and values.

        Sets node 0 of trees 0 to `B - 1`, or of the trees `rows` `[B]`. `B` must not exceed
        `batch_size`.
        """
        self._check_roots(observation)
        num_rows = len(observation)
        places = self._rows_of(num_rows)
        first_node = self._first_node[:num_rows] if rows is None else self._first_node[rows]
        np.add(first_node, ROOT_INDEX, out=places.target)
        answer = self.evaluator.initial(self._to_device(observation), self.slab, places)
        return RootOutput(answer.policy_logits.copy(), answer.value.copy())

    def recurrent(self, selection: Selection) -> ModelOutput:
        """Run one dynamics step and prediction, as `mcts.Model` specifies."""
        rows = self._rows_of(len(selection.action))
        rows.fill(selection, self.num_nodes)
        return self._output(self.evaluator.recurrent(self.slab, rows))

    def values(self, observation: npt.NDArray[Any]) -> FloatArray:
        """Return values `[B]` for any number of observations `[B, *O]`. Trees are unchanged."""
        self._check(observation)
        modules = self._value_modules
        size = self.batch_size if modules is None else MOST_VALUED
        value = np.empty(len(observation), np.float32)
        for first in range(0, len(observation), size):
            chunk = observation[first : first + size]
            value[first : first + size] = (
                modules.values(self._to_device(chunk)) if modules else self._predict(chunk)[1]
            )
        return value

    def move_values(self, rows: NodeArray, parents: NodeArray, actions: NodeArray) -> FloatArray:
        """Return `[3, n]`: the rewards, signed discounts and next values of any number of edges.

        The next latents are not kept. The last node of each tree may be overwritten.
        """
        modules = self._value_modules
        size = len(self._first_node) if modules is None else MOST_VALUED
        found = np.empty((3, len(actions)), np.float32)
        for first in range(0, len(actions), size):
            chunk = slice(first, first + size)
            if modules is not None:
                source = self._cache_indices(rows[chunk], parents[chunk])
                action = self._to_device(actions[chunk].astype(np.int64))
                found[:, chunk] = modules.move_values(self.slab, source, action)
                continue
            places = self._rows_of(len(actions[chunk]))
            places.source[:] = self._first_node[rows[chunk]] + parents[chunk]
            places.target[:] = self._first_node[: len(places.target)] + self.num_nodes - 1
            places.action[:] = actions[chunk]
            answer = self.evaluator.recurrent(self.slab, places)
            found[:, chunk] = answer.reward, answer.discount, answer.value
        found[1] *= self.discount
        return found

    def _output(self, answer: Answer) -> ModelOutput:
        assert answer.reward is not None and answer.discount is not None
        discount = answer.discount * np.float32(self.discount)
        return ModelOutput(answer.reward, discount, answer.policy_logits, answer.value)

    @property
    def latent_format(self) -> str:
        """Memory layout of the latents. Two models can exchange `latents` only if it matches."""
        slab = self.slab
        return f"{type(self.evaluator).__name__} {slab.dtype} {list(slab.shape[1:])}"

    @torch.inference_mode()
    def copy_nodes(self, rows: NodeArray, source: NodeArray, target: NodeArray) -> None:
        """Copy latents between nodes in the cache."""
        latents = self.slab.index_select(0, self._cache_indices(rows, source))
        self.slab.index_copy_(0, self._cache_indices(rows, target), latents)

    @torch.inference_mode()
    def read_nodes(self, rows: NodeArray, nodes: NodeArray) -> npt.NDArray[Any]:
        """Return the latents of the given nodes; bfloat16 as int16 bits."""
        latents = self.slab.index_select(0, self._cache_indices(rows, nodes))
        if latents.dtype == torch.bfloat16:
            latents = latents.view(torch.int16)
        array: npt.NDArray[Any] = latents.cpu().numpy()
        return array

    @torch.inference_mode()
    def write_nodes(self, rows: NodeArray, nodes: NodeArray, latents: npt.NDArray[Any]) -> None:
        """Write latents in the format returned by `read_nodes`."""
        tensor = self._to_device(latents)
        if self.slab.dtype == torch.bfloat16:
            tensor = tensor.view(torch.bfloat16)
        self.slab.index_copy_(0, self._cache_indices(rows, nodes), tensor)

    def predict_legal(self, observation: npt.NDArray[Any], legal: BoolArray) -> RootOutput:
        """Like `predict`, with a logit of minus infinity where `legal` `[B, A]` is False."""
        evaluator = self.evaluator
        if isinstance(evaluator, BoardEvaluator) and evaluator.skips_illegal:
            self._check(observation)
            return evaluator.predict_legal(self._to_device(observation), legal)
        output = self.predict(observation)
        return RootOutput(np.where(legal, output.prior_logits, np.float32(-np.inf)), output.value)

    def _predict(self, observation: npt.NDArray[Any]) -> tuple[FloatArray, FloatArray]:
        answer = self.evaluator.initial(self._to_device(observation), self.slab, None)
        return answer.policy_logits, answer.value

    def _cache_indices(self, rows: NodeArray, nodes: NodeArray) -> Tensor:
        """Return the cache indices of `nodes` in the trees `rows`."""
        return torch.from_numpy(self._first_node[rows] + nodes).to(self.device, non_blocking=True)

    def _rows_of(self, num_rows: int) -> Rows:
        rows = self._rows.get(num_rows)
        if rows is None:
            actions = self.spec.actions
            rows = (
                RowsOfActions(num_rows, self.device, actions)
                if actions.is_row
                else Rows(num_rows, self.device)
            )
            self._rows[num_rows] = rows
        return rows

    def _to_device(self, observation: npt.NDArray[Any]) -> Tensor:
        # Copy into torch-allocated memory: the summation order of a matrix multiplication depends
        # on the alignment of its inputs. CUDA stages pageable memory before an upload returns, so
        # the copy may be freed without waiting for the device.
        return torch.tensor(observation).to(self.device, non_blocking=True)


def make_evaluator(
    network: MuZeroNetwork,
    device: torch.device,
    batch_size: int,
    *,
    bfloat16: bool,
    cuda_graph: bool,
    num_threads: int,
    backend: str = "auto",
) -> Evaluator:
    """Return the fastest available evaluator for `network` on `device`."""
    if backend not in ("auto", "strict", "torch"):
        raise ValueError(f"search.backend is {backend!r}; it must be strict, auto or torch")
    cuda_graph = cuda_graph and backend != "torch"
    if bfloat16 and not network.allows_bfloat16:
        _logger.info("search.bfloat16: it would round this task's states, so searches use float32")
        bfloat16 = False
    dtype = torch.bfloat16 if bfloat16 else torch.float32
    compiled: Evaluator | None = None
    if device.type == "cpu" and backend != "torch":
        unit = bfloat16_unit() if bfloat16 else "float32"
        if unit is not None:
            compiled = compiled_evaluator(network, batch_size, bfloat16, num_threads, backend)
        if bfloat16:
            _logger.info("search.bfloat16: %s", _describe_bfloat16(unit, compiled is not None))
    uses_graphs = device.type == "cuda" and cuda_graph
    if isinstance(network, StochasticNetwork) and not uses_graphs:
        way = "as PyTorch modules" if compiled is None else "compiled"
        _logger.info("network.num_chance_codes: search networks run %s", way)
    if compiled is not None:
        return compiled

    folds = can_fold(network, backend)
    if isinstance(network, StochasticNetwork):
        chance = StochasticEvaluator(network, device, dtype, folds)
        return (
            ChanceGraphEvaluator(chance, device, batch_size=batch_size) if uses_graphs else chance
        )
    modules = ModuleEvaluator(network, device, dtype, folds)
    return GraphEvaluator(modules, device, batch_size=batch_size) if uses_graphs else modules


def choose_search_device(
    setting: str, learner_device: torch.device, network: MuZeroNetwork, backend: str
) -> torch.device:
    """Resolve `search.device`.

    Every simulation on a GPU costs a round trip, in which the compiled CPU kernels would have
    finished a small MLP.
    """
    is_mlp = type(network) in COMPILED_MLPS
    is_compiled = backend != "torch" and is_mlp and has_builtin_layers(network)
    prefers_cpu = is_compiled and network.num_parameters() <= MAX_CPU_PARAMETERS
    if setting == "cpu" or (setting == "auto" and prefers_cpu):
        return torch.device("cpu")
    return learner_device


def _describe_bfloat16(unit: str | None, is_compiled: bool) -> str:
    """Describe, for the log, how a bfloat16 network runs on this CPU."""
    if unit is None:
        return "this CPU has no AVX512_BF16; networks run as PyTorch modules"
    if not is_compiled:
        return "this network cannot be compiled (see docs/speed.md); it runs as PyTorch modules"
    return f"networks run compiled, on {unit.upper()}"
