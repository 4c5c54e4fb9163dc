"""The table of compiled CPU evaluators, by the exact type of a network."""

from collections.abc import Callable
from typing import Any

from muzero.accel.action_values.network import has_fused_form
from muzero.accel.inference.mlp import FusedMLP
from muzero.accel.inference.resnet import FusedResNet, is_fusable
from muzero.accel.interface import Evaluator
from muzero.accel.standard_layers import has_builtin_layers
from muzero.frozen.compiled import FusedStochasticMLP
from muzero.frozen.networks.chance_mlp import StochasticMLP
from muzero.inference.action_value_evaluator import ActionValueEvaluator
from muzero.inference.board_evaluator import BoardEvaluator
from muzero.inference.grid_evaluator import GridEvaluator
from muzero.layouts.board.network import BoardNetwork
from muzero.layouts.grid.network import GridNetwork
from muzero.network.base import MuZeroNetwork
from muzero.network.mlp import MLPNetwork
from muzero.network.resnet import ResNetNetwork

COMPILED_MLPS: dict[type, Callable[..., Evaluator]] = {
    MLPNetwork: FusedMLP,
    StochasticMLP: FusedStochasticMLP,
}
"""By exact type: the kernels read the layers directly and would bypass a subclass's methods."""


def compiled_evaluator(
    network: MuZeroNetwork, batch_size: int, bfloat16: bool, num_threads: int
) -> Evaluator | None:
    """Return a compiled evaluator for the network, or None if it is not supported."""
    options: dict[str, Any] = {
        "batch_size": batch_size,
        "bfloat16": bfloat16,
        "num_threads": num_threads,
    }
    if type(network) is GridNetwork and not bfloat16:
        return GridEvaluator(network)
    if has_fused_form(network) and not bfloat16:
        return ActionValueEvaluator(network)
    if not has_builtin_layers(network):
        return None
    if type(network) in COMPILED_MLPS:
        return COMPILED_MLPS[type(network)](network, **options)
    if type(network) is ResNetNetwork and is_fusable(network):
        return FusedResNet(network, **options)
    if type(network) is BoardNetwork and network.tower.towers.norm != "group":
        return BoardEvaluator(network, **options)
    return None
