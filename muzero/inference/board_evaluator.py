"""The CPU evaluator of a `BoardNetwork`."""

from collections.abc import Mapping

import torch
from torch import Tensor

from mcts.base import BoolArray, RootOutput
from muzero.accel.inference.board_tower import CompiledTower
from muzero.accel.inference.legal_heads import LegalHeads, suits_legal_heads
from muzero.accel.inference.toom_cook_tower import ToomCookTower, suits_transform
from muzero.inference.evaluators import ModuleEvaluator
from muzero.layouts.board.network import BoardNetwork

MIN_TRANSFORMED_BATCH = 4
"""Transformed kernels are up to 13 times as large, so loading them dominates smaller batches."""


def prefers_transform(batch_size: int, bfloat16: bool, num_threads: int) -> bool:
    """Returns whether the Toom-Cook convolution is faster, on a board that it suits."""
    return not bfloat16 and num_threads == 1 and batch_size >= MIN_TRANSFORMED_BATCH


class BoardEvaluator(ModuleEvaluator):
    """Runs the tower as a compiled kernel, and the other layers as float32 PyTorch modules.

    Args:
        transforms: The result of `prefers_transform`.
    """

    _network: BoardNetwork

    def __init__(
        self,
        network: BoardNetwork,
        *,
        batch_size: int,
        bfloat16: bool,
        num_threads: int,
        transforms: bool,
    ) -> None:
        super().__init__(network, torch.device("cpu"), torch.float32)
        self._tower: ToomCookTower | CompiledTower
        if transforms and suits_transform(self._network.tower):
            self._tower = ToomCookTower(self._network.tower)
        else:
            self._tower = CompiledTower(
                self._network, batch_size=batch_size, bfloat16=bfloat16, num_threads=num_threads
            )
        vars(self._network.tower)["forward"] = self._tower
        self._heads = None
        if isinstance(self._tower, ToomCookTower) and suits_legal_heads(self._network):
            self._heads = LegalHeads(self._network)

    def load(self, state: Mapping[str, Tensor]) -> None:
        """Loads the state dict of a training network."""
        super().load(state)
        self._tower.write()
        if self._heads is not None:
            self._heads.write()

    @property
    def skips_illegal(self) -> bool:
        """Whether it supports `predict_legal`."""
        return self._heads is not None

    @torch.inference_mode()
    def predict_legal(self, observation: Tensor, legal: BoolArray) -> RootOutput:
        """Returns the values, and the logits of the `legal` actions `[B, A]`; -inf for others."""
        assert self._heads is not None and isinstance(self._tower, ToomCookTower)
        network = self._network
        position, player = network.observe(observation)
        outputs = self._tower.blocks(network.tower_inputs(position, player))
        features = outputs.reshape(len(outputs), -1, outputs.shape[3])
        policy, atoms = self._heads(features, player.numpy(), legal)

        value = torch.from_numpy(atoms)
        if network.sums is not None:
            value = value + network.sums(position)
        return RootOutput(policy, network.value_support.decode(value).numpy())
