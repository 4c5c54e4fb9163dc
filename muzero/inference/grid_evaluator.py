"""The CPU evaluator of a `GridNetwork`."""

from collections.abc import Mapping

import torch
from torch import Tensor

from muzero.accel.grids.modules import KernelGridTower, KernelGridTransition
from muzero.accel.interface import Answer, Rows
from muzero.accel.training.apply import TrainingKernels
from muzero.inference.evaluators import ModuleEvaluator
from muzero.layouts.grid.network import GridNetwork


class GridEvaluator(ModuleEvaluator):
    """Runs the layers on cells as compiled kernels, and the others as PyTorch modules."""

    def __init__(self, network: GridNetwork) -> None:
        super().__init__(network, torch.device("cpu"), torch.float32)
        self._kernels = TrainingKernels(self._network).applied
        self._pack()

    def load(self, state: Mapping[str, Tensor]) -> None:
        """Loads the state dict of a training network."""
        super().load(state)
        self._pack()

    def initial(self, observation: Tensor, slab: Tensor, rows: Rows | None) -> Answer:
        """Evaluates observations, and stores their latents if `rows` is given."""
        with self._kernels():
            return super().initial(observation, slab, rows)

    def recurrent(self, slab: Tensor, rows: Rows) -> Answer:
        """Steps from `rows.source` to `rows.target`."""
        with self._kernels():
            return super().recurrent(slab, rows)

    def _pack(self) -> None:
        with self._kernels():
            for module in self._network.modules():
                if isinstance(module, KernelGridTower | KernelGridTransition):
                    module.packed = module.pack()
