"""Evaluators that call a network's PyTorch modules. They support every network and device.

`muzero.accel.interface` describes the methods and the latent cache (slab).
"""

from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager, nullcontext
from functools import partial
from typing import cast

import numpy as np
import torch
from torch import Tensor

from muzero.accel.interface import Answer, Evaluator, FloatArray, Rows
from muzero.inference.masks import root_output
from muzero.network.base import Edge, MuZeroNetwork, NetworkOutput
from muzero.network.chance import StochasticNetwork
from muzero.network.changes.categorical import CategoricalNetwork
from muzero.network.folding import folded, load_folded, unfolded

__all__ = ["Evaluator", "ModuleEvaluator", "Rows", "StochasticEvaluator"]


class ModuleEvaluator:
    """Runs any network in eval mode, with BatchNorm folded and images stored channels-last.

    A network is converted to `dtype`, unless one of its modules has `needs_float32`. Its inputs,
    weights and latents then stay in float32, and only matrix multiplications use `dtype`.

    Args:
        folds: Whether to fold BatchNorm, which bypasses those layers.
    """

    num_spare_rows = 0

    def __init__(
        self, network: MuZeroNetwork, device: torch.device, dtype: torch.dtype, folds: bool = True
    ):
        is_mixed = any(getattr(module, "needs_float32", False) for module in network.modules())
        self._autocast: Callable[[], AbstractContextManager[object]] = nullcontext
        if is_mixed and dtype != torch.float32:
            self._autocast = partial(torch.autocast, device.type, dtype, cache_enabled=False)
            dtype = torch.float32
        self.memory_dtype = dtype
        self._device = device
        packages = {type(module).__module__.partition(".")[0] for module in network.modules()}
        self.has_static_roots = packages <= {"muzero", "torch"}
        shape = network.latent_shape
        self._is_image = len(shape) == 3
        # Channels-last latents are gathered and scattered without a change of layout.
        self.memory_shape = (*shape[1:], shape[0]) if self._is_image else tuple(shape)
        plain = unfolded(network)
        self._unfolded = plain if folds else None
        self._network = (folded(plain) if folds else plain).to(device=device, dtype=dtype)
        if self._is_image:
            self._network = self._network.to(memory_format=torch.channels_last)

    def load(self, state: Mapping[str, Tensor]) -> None:
        """Load a state dict in place, so that captured CUDA graphs stay valid."""
        if self._unfolded is None:
            self._network.load_state_dict(state)
        else:
            load_folded(self._network, self._unfolded, state)

    @torch.inference_mode()
    def initial(self, observation: Tensor, slab: Tensor, rows: Rows | None) -> Answer:
        """Run representation and prediction, and store the latents if `rows` is given."""
        latent, logits, value = self.root_step(observation)
        if rows is not None:
            slab.index_copy_(0, rows.on_device()[1], latent)
        return Answer(_to_array(logits), _to_array(value), None, None)

    def root_step(self, observation: Tensor) -> tuple[Tensor, Tensor, Tensor]:
        """Return the roots' latents, policy logits and values, without synchronizing."""
        with self._autocast():
            output = root_output(self._network, observation)
        value = self._network.value_support.decode(output.value_logits)
        return self._to_memory(output.latent), output.policy_logits, value

    @torch.inference_mode()
    def values(self, observation: Tensor) -> FloatArray:
        """Return the values `[n]` of a `CategoricalNetwork`, which can skip its policy."""
        network = cast("CategoricalNetwork", self._network)
        with self._autocast():
            logits = network.value_logits(observation)
        return _to_array(network.value_support.decode(logits))

    @torch.inference_mode()
    def move_values(self, slab: Tensor, source: Tensor, action: Tensor) -> FloatArray:
        """Like `values`, for steps. Returns `[3, n]`: rewards, discounts for gamma = 1, values."""
        network = cast("CategoricalNetwork", self._network)
        latent = self._from_memory(slab, source)
        with self._autocast():
            output = network.valued_step(latent, action)
        edge = network.decode(latent, output)
        return _to_array(torch.stack([edge.reward.float(), edge.discount, edge.value]))

    @torch.inference_mode()
    def recurrent(self, slab: Tensor, rows: Rows) -> Answer:
        """Run dynamics and prediction from `rows.source` to `rows.target`."""
        num_rows = len(rows.action)
        return self.read(_to_array(self.step(slab, *rows.on_device())), num_rows, num_rows)

    def step(self, slab: Tensor, source: Tensor, target: Tensor, action: Tensor) -> Tensor:
        """Run a recurrent step on the device, without synchronizing.

        Returns:
            All outputs as one flat tensor, so that a single transfer brings them to `read`.
        """
        network = self._network
        latent = self._from_memory(slab, source)
        with self._autocast():
            output = network.recurrent_inference(latent, action)
        return self._store(network.decode(latent, output), slab, target)

    def _store(self, edge: Edge, slab: Tensor, target: Tensor) -> Tensor:
        """Write the next states to the slab, and return the other outputs as one flat tensor."""
        slab.index_copy_(0, target, self._to_memory(edge.latent))
        outputs = edge.policy_logits, edge.value, edge.reward, edge.discount
        return torch.cat([part.float().flatten() for part in outputs])

    def read(self, outputs: FloatArray, num_rows: int, num_wanted: int) -> Answer:
        """Unpack the first `num_wanted` of the `num_rows` results of `step` on the host."""
        spec = self._network.spec
        logits, others = np.split(outputs, [num_rows * spec.num_actions])
        logits = logits.reshape(num_rows, spec.num_actions)[:num_wanted]
        return Answer(logits, *others.reshape(3, num_rows)[:, :num_wanted])

    def _from_memory(self, slab: Tensor, source: Tensor) -> Tensor:
        memory = slab.index_select(0, source)
        return memory.permute(0, 3, 1, 2) if self._is_image else memory

    def _to_memory(self, latent: Tensor) -> Tensor:
        latent = latent.to(self.memory_dtype)
        return latent.permute(0, 2, 3, 1) if self._is_image else latent


class StochasticEvaluator(ModuleEvaluator):
    """`ModuleEvaluator` for networks with chance codes."""

    _network: StochasticNetwork

    def __init__(
        self,
        network: StochasticNetwork,
        device: torch.device,
        dtype: torch.dtype,
        folds: bool = True,
    ):
        super().__init__(network, device, dtype, folds)
        self._codes = torch.eye(network.num_chance_codes, device=device, dtype=self.memory_dtype)

    @torch.inference_mode()
    def afterstates(self, slab: Tensor, rows: Rows) -> tuple[FloatArray, FloatArray]:
        """Step from states to afterstates; return their chance logits and values."""
        outputs = _to_array(self.afterstate_step(slab, *rows.on_device()))
        return outputs[:, :-1], outputs[:, -1]

    @torch.inference_mode()
    def states(self, slab: Tensor, rows: Rows) -> Answer:
        """Step from afterstates to states by the codes in `rows.action`."""
        num_rows = len(rows.action)
        return self.read(_to_array(self.outcome_step(slab, *rows.on_device())), num_rows, num_rows)

    def afterstate_step(
        self, slab: Tensor, source: Tensor, target: Tensor, action: Tensor
    ) -> Tensor:
        """Like `step`, to afterstates. Returns `[n, C + 1]` chance logits, then the value."""
        network = self._network
        afterstate = network.afterstate(self._from_memory(slab, source), action)
        slab.index_copy_(0, target, self._to_memory(afterstate))
        chance_logits, value_logits = network.predict_afterstate(afterstate)
        value = network.value_support.decode(value_logits)
        return torch.cat([chance_logits.float(), value[:, None]], 1)

    def outcome_step(self, slab: Tensor, source: Tensor, target: Tensor, code: Tensor) -> Tensor:
        """Like `step`, from afterstates by chance codes."""
        network, afterstate = self._network, self._from_memory(slab, source)
        latent, reward_logits, turn_logit = network.outcome(afterstate, self._codes[code])
        policy_logits, value_logits = network.predict(latent)
        output = NetworkOutput(latent, reward_logits, value_logits, policy_logits, turn_logit)
        return self._store(network.decode(afterstate, output), slab, target)


def _to_array(tensor: Tensor) -> FloatArray:
    array: FloatArray = tensor.float().cpu().numpy()
    return array
