"""Networks made ready for inference.

Letters: `n` rows of a call, `A` actions, `D` numbers of an action, `C` chance codes, `*O` observation shape, `*M` a latent in memory.

An evaluator keeps latents in a slab `[R, *M]` that its owner allocates: one row per node of every tree.
"""

from collections.abc import Mapping
from copy import copy, deepcopy
from typing import NamedTuple, Protocol, TypeVar

import numpy as np
import numpy.typing as npt
import torch
from torch import Tensor, nn

from mcts.base import IntArray, Selection
from mcts.jit import kernel
from muzero.envs.actions import ActionSpec
from muzero.inference.base import too_many_nodes
from muzero.network.base import MuZeroNetwork
from muzero.network.row_actions import read_policy
from muzero.network.stochastic import StochasticNetwork

FloatArray = npt.NDArray[np.float32]


class Answer(NamedTuple):
    """What a network says of `n` positions, on the host; valid until the next call."""

    policy_logits: FloatArray
    """`[n, A]`."""
    value: FloatArray
    """`[n]`."""
    reward: FloatArray | None
    """`[n]` of the edge that led here; None at a root."""
    turn_logit: FloatArray | None
    """`[n]` of that edge; None without a turn head or edge."""


class Rows:
    """The slab rows that a call with `n` rows reads and writes, and its actions: filled on the host as int64 `[n]`."""

    def __init__(self, num_rows: int, device: torch.device):
        self._device = device
        self.on_host = torch.zeros(3, num_rows, dtype=torch.int64)
        """`source`, `target` and `action`."""
        if device.type == "cuda":
            self.on_host = self.on_host.pin_memory()
        self.table = self.on_host.numpy()
        """The same memory as an array."""
        self.source, self.target, self.action = self.table
        self.addresses = tuple(view.data_ptr() for view in self.on_host)

    def fill(self, selection: Selection, num_nodes: int) -> None:
        """Set all three from a selection of the search; a tree has `num_nodes` slab rows.

        Raises ValueError if the search has more nodes: compiled networks look at no bounds.
        """
        if not _fill_rows(*selection, num_nodes, self.table):
            raise too_many_nodes(num_nodes)

    def on_device(self) -> tuple[Tensor, Tensor, Tensor]:
        """`source`, `target`, `action` as tensors; shared with the arrays on the CPU."""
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
    has_room = True
    for i in range(len(row)):
        has_room &= parent[i] < num_nodes and node[i] < num_nodes
        first_node = row[i] * num_nodes
        table[0, i] = first_node + parent[i]
        table[1, i] = first_node + node[i]
        table[2, i] = action[i]
    return has_room


class RowsOfActions(Rows):
    """Slab rows as `Rows` has them, each with an action of its own: `action` is their order."""

    def __init__(self, num_rows: int, device: torch.device, actions: ActionSpec):
        super().__init__(num_rows, device)
        self._order = np.arange(num_rows, dtype=np.int32)
        self._array = actions.zeros(num_rows)
        self.numbers = torch.from_numpy(self._array)
        """`[n, D]` the actions, on the host."""

    def fill(self, selection: Selection, num_nodes: int) -> None:
        """See `Rows.fill`; `selection.action` is `[n, D]`."""
        super().fill(selection._replace(action=self._order), num_nodes)
        self._array[:] = selection.action

    def on_device(self) -> tuple[Tensor, Tensor, Tensor]:
        """See `Rows.on_device`; actions are `[n, D]`."""
        source, target, _ = super().on_device()
        return source, target, self.numbers.to(self._device)


class Evaluator(Protocol):
    """An inference copy of a network."""

    memory_shape: tuple[int, ...]
    """`*M`."""
    memory_dtype: torch.dtype
    num_spare_rows: int
    """Rows that the slab needs behind those of the trees."""

    def load(self, state: Mapping[str, Tensor]) -> None:
        """Take the weights of a training network's state dict."""

    def initial(self, observation: Tensor, slab: Tensor, rows: Rows | None) -> Answer:
        """Observations `[n, *O]` on the device; latents go to `rows.target`, or nowhere without `rows`."""

    def recurrent(self, slab: Tensor, rows: Rows) -> Answer:
        """From the latents of `rows.source` by `rows.action` to those of `rows.target`."""


class ChanceEvaluator(Evaluator, Protocol):
    """An inference copy of a network with chance codes; states and afterstates share the slab."""

    def afterstates(self, slab: Tensor, rows: Rows) -> tuple[FloatArray, FloatArray]:
        """From the states of `rows.source` by `rows.action` to the afterstates of `rows.target`.

        Returns logits of sigma `[n, C]` and values `[n]` seen by who acted, on the host; valid until the next call.
        """

    def states(self, slab: Tensor, rows: Rows) -> Answer:
        """From the afterstates of `rows.source` by the codes `rows.action` to the states of `rows.target`."""


class ModuleEvaluator:
    """Any network, as its own module in eval mode: batch norms folded, images with channels last."""

    num_spare_rows = 0

    def __init__(self, network: MuZeroNetwork, device: torch.device, dtype: torch.dtype):
        self.memory_dtype = dtype
        self._device = device
        shape = network.latent_shape
        self._is_image = len(shape) == 3
        # With the channels last a row of the slab is gathered and scattered without a change of layout.
        self.memory_shape = (*shape[1:], shape[0]) if self._is_image else tuple(shape)
        self._unfolded = unfolded(network)
        self._network = folded(self._unfolded).to(device=device, dtype=dtype)
        if self._is_image:
            self._network = self._network.to(memory_format=torch.channels_last)  # type: ignore[call-overload]

    def load(self, state: Mapping[str, Tensor]) -> None:
        """See `Evaluator.load`; the weights in use keep their places in memory, which a captured graph counts on."""
        load_folded(self._network, self._unfolded, state)

    @torch.inference_mode()
    def initial(self, observation: Tensor, slab: Tensor, rows: Rows | None) -> Answer:
        """See `Evaluator.initial`."""
        network = self._network
        latent = network.represent(observation)
        policy_logits, value_logits = network.predict(latent)
        if rows is not None:
            slab.index_copy_(0, rows.on_device()[1], self._to_memory(latent))
        value = network.value_support.decode(value_logits)
        return Answer(_to_array(policy_logits), _to_array(value), None, None)

    @torch.inference_mode()
    def recurrent(self, slab: Tensor, rows: Rows) -> Answer:
        """See `Evaluator.recurrent`."""
        num_rows = len(rows.action)
        return self.read(_to_array(self.step(slab, *rows.on_device())), num_rows, num_rows)

    def step(self, slab: Tensor, source: Tensor, target: Tensor, action: Tensor) -> Tensor:
        """All that a step does on the device, from the slab to the slab and to one flat tensor, which one transfer brings to `read`; waits for nothing."""
        network = self._network
        latent = self._from_memory(slab, source)
        output = network.recurrent_inference(latent, action)
        assert output.reward_logits is not None
        slab.index_copy_(0, target, self._to_memory(output.latent))
        value = network.value_support.decode(output.value_logits)
        reward = network.reward(latent, output.reward_logits)
        told = (output.policy_logits, value, reward, output.turn_logit)
        return torch.cat([part.float().flatten() for part in told if part is not None])

    def read(self, told: FloatArray, num_rows: int, num_wanted: int) -> Answer:
        """The answer of a step of so many rows, once it is on the host, for the first `num_wanted` of them."""
        spec = self._network.spec
        logits, others = np.split(told, [num_rows * spec.num_actions])
        value, reward, *turn = others.reshape(2 + spec.has_turn_head, num_rows)[:, :num_wanted]
        logits = logits.reshape(num_rows, spec.num_actions)[:num_wanted]
        return Answer(logits, value, reward, turn[0] if turn else None)

    def _from_memory(self, slab: Tensor, source: Tensor) -> Tensor:
        memory = slab.index_select(0, source)
        return memory.permute(0, 3, 1, 2) if self._is_image else memory

    def _to_memory(self, latent: Tensor) -> Tensor:
        return latent.permute(0, 2, 3, 1) if self._is_image else latent


class StochasticEvaluator(ModuleEvaluator):
    """A network with chance codes as its own module."""

    _network: StochasticNetwork

    def __init__(self, network: StochasticNetwork, device: torch.device, dtype: torch.dtype):
        super().__init__(network, device, dtype)
        self._codes = torch.eye(network.num_chance_codes, device=device, dtype=dtype)

    @torch.inference_mode()
    def afterstates(self, slab: Tensor, rows: Rows) -> tuple[FloatArray, FloatArray]:
        """See `ChanceEvaluator.afterstates`."""
        network = self._network
        source, target, action = rows.on_device()
        afterstate = network.afterstate(self._from_memory(slab, source), action)
        slab.index_copy_(0, target, self._to_memory(afterstate))
        chance_logits, value_logits = network.predict_afterstate(afterstate)
        return _to_array(chance_logits), _to_array(network.value_support.decode(value_logits))

    @torch.inference_mode()
    def states(self, slab: Tensor, rows: Rows) -> Answer:
        """See `ChanceEvaluator.states`."""
        network = self._network
        source, target, code = rows.on_device()
        latent, reward_logits, turn_logit = network.outcome(
            self._from_memory(slab, source), self._codes[code]
        )
        slab.index_copy_(0, target, self._to_memory(latent))
        policy_logits, value_logits = network.predict(latent)
        return Answer(
            _to_array(policy_logits),
            _to_array(network.value_support.decode(value_logits)),
            _to_array(network.reward_support.decode(reward_logits)),
            None if turn_logit is None else _to_array(turn_logit),
        )


_Network = TypeVar("_Network", bound=MuZeroNetwork)
_Module = TypeVar("_Module", bound=nn.Module)


def unfolded(network: _Network) -> _Network:
    """A copy on the CPU that takes state dicts, for `folded`."""
    return deepcopy(network).eval().requires_grad_(False).to("cpu")


def folded(network: _Network) -> _Network:
    """A copy as searches use it: norms are part of the layers."""
    clone = deepcopy(network)
    clone.prepare_inference()
    return clone


def load_folded(network: MuZeroNetwork, source: MuZeroNetwork, state: Mapping[str, Tensor]) -> None:
    """Give `network`, which is `folded(source)`, the weights of `state`, in place."""
    copy_weights(network, fold_state(source, state))


@torch.no_grad()
def fold_state(source: _Network, state: Mapping[str, Tensor]) -> _Network:
    """Returns a folded network with the weights of `state`, valid until the next call.

    The result shares its tensors with `source`, which serves as scratch space: folding may
    overwrite them, and each call loads them again. A deep copy would cost several times as much.
    """
    source.load_state_dict(state)
    view = _copy_modules(source)
    view.prepare_inference()
    return view


@torch.no_grad()
def copy_weights(network: MuZeroNetwork, source: MuZeroNetwork) -> None:
    """Copies the parameters and buffers of `source` into `network`, in place."""
    for old, new in zip(_tensors(network), _tensors(source), strict=True):
        old.copy_(new)


def _copy_modules(module: _Module) -> _Module:
    """Copies a tree of modules without copying its tensors."""
    clone = copy(module)
    vars(clone).update(
        _parameters=dict(module._parameters),
        _buffers=dict(module._buffers),
        _modules={
            name: None if child is None else _copy_modules(child)
            for name, child in module._modules.items()
        },
    )
    return clone


def _tensors(network: MuZeroNetwork) -> list[Tensor]:
    """Parameters and buffers, those included that a state dict leaves out."""
    return [*network.parameters(), *network.buffers()]


def _to_array(tensor: Tensor) -> FloatArray:
    array: FloatArray = tensor.float().cpu().numpy()
    return array


def read_answer(answer: Answer, actions: ActionSpec) -> Answer:
    """What the head of a compiled network says becomes the policy's numbers, in place."""
    if actions.num_coordinates:
        outputs = torch.from_numpy(answer.policy_logits)
        outputs.copy_(read_policy(actions, outputs))
    return answer
