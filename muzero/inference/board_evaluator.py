"""The CPU evaluator of a `BoardNetwork`."""

from collections.abc import Mapping

import torch
from torch import Tensor

from muzero.accel.inference.board_tower import CompiledTower
from muzero.accel.inference.toom_cook_tower import ToomCookTower, suits_transform
from muzero.inference.evaluators import ModuleEvaluator
from muzero.layouts.board.network import BoardNetwork

MIN_TRANSFORMED_BATCH = 4
"""Transformed kernels are up to 13 times as large, so loading them dominates smaller batches."""


class BoardEvaluator(ModuleEvaluator):
    """Runs the tower as a compiled kernel, and the other layers as float32 PyTorch modules."""

    _network: BoardNetwork

    def __init__(
        self, network: BoardNetwork, *, batch_size: int, bfloat16: bool, num_threads: int
    ) -> None:
        super().__init__(network, torch.device("cpu"), torch.float32)
        self._tower: ToomCookTower | CompiledTower
        is_faster = not bfloat16 and num_threads == 1 and batch_size >= MIN_TRANSFORMED_BATCH
        if is_faster and suits_transform(self._network.tower):
            self._tower = ToomCookTower(self._network.tower)
        else:
            self._tower = CompiledTower(
                self._network, batch_size=batch_size, bfloat16=bfloat16, num_threads=num_threads
            )
        vars(self._network.tower)["forward"] = self._tower

    def load(self, state: Mapping[str, Tensor]) -> None:
        """Loads the state dict of a training network."""
        super().load(state)
        self._tower.write()
