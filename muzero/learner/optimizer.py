"""Creates optimizers, and saves and restores their state by parameter name."""

from collections.abc import Collection
from typing import Any

import torch
from torch import Tensor, nn

from muzero.config.learner import LearnerConfig
from muzero.learner.eager import eager
from muzero.learner.muon import Muon


def make_optimizer(
    network: nn.Module, config: LearnerConfig, undecayed: Collection[nn.Parameter]
) -> torch.optim.Optimizer:
    """Returns the configured optimizer. Only matrices and kernels get weight decay.

    Biases and normalization scales (parameters with one axis) are not decayed. Shrinking them does
    not constrain the function, and a smaller scale only raises the effective learning rate.

    Args:
        undecayed: Further parameters without weight decay.
    """
    exempt = set(undecayed)
    decayed = [p for p in network.parameters() if p.dim() > 1 and p not in exempt]
    plain = [p for p in network.parameters() if p.dim() <= 1 or p in exempt]
    groups: list[dict[str, Any]] = [
        {"params": decayed, "weight_decay": config.weight_decay},
        {"params": plain, "weight_decay": 0.0},
    ]
    # Fused optimizers are 3 to 6 times as fast as a loop over the parameters, also on a CPU.
    if config.optimizer == "sgd":
        return eager(torch.optim.SGD)(groups, lr=config.learning_rate, momentum=0.9, fused=True)
    if config.optimizer == "muon":
        return eager(Muon)(groups, lr=config.learning_rate, betas=(0.9, 0.99), fused=True)
    kind = {"adam": torch.optim.Adam, "adamw": torch.optim.AdamW}[config.optimizer]
    return eager(kind)(groups, lr=config.learning_rate, fused=True)


def step_on_device(optimizer: torch.optim.Optimizer, rate: Tensor, is_finite: Tensor) -> None:
    """Takes an optimizer step if `is_finite`, without reading it or the learning rate `rate`."""
    for group in optimizer.param_groups:
        group["lr"] = rate
        if isinstance(optimizer, torch.optim.SGD):
            # A skipped first step would leave PyTorch's own momentum buffers uninitialized.
            for parameter in group["params"]:
                if parameter.grad is not None and not optimizer.state[parameter]:
                    optimizer.state[parameter]["momentum_buffer"] = torch.zeros_like(parameter)
        else:
            # Fused Adam can always be captured, but PyTorch objects unless this flag matches.
            group["capturable"] = torch.cuda.is_current_stream_capturing()
    # Fused optimizers skip a step by this attribute, which `torch.amp.GradScaler` sets too.
    vars(optimizer)["found_inf"] = (~is_finite).float()
    try:
        optimizer.step()
    finally:
        del vars(optimizer)["found_inf"]
        for group in optimizer.param_groups:
            group["lr"] = optimizer.defaults["lr"]
            if "capturable" in group:
                group["capturable"] = False


def optimizer_tensors(optimizer: torch.optim.Optimizer, network: nn.Module) -> dict[str, Tensor]:
    """Returns the state by `<parameter>/<quantity>`. It is empty before the first update."""
    return {
        f"{name}/{quantity}": value
        for name, parameter in network.named_parameters()
        for quantity, value in optimizer.state.get(parameter, {}).items()
        if isinstance(value, Tensor)
    }


def restore_optimizer(
    optimizer: torch.optim.Optimizer, network: nn.Module, tensors: dict[str, Tensor]
) -> None:
    """Restores the state that `optimizer_tensors` returned."""
    states: dict[str, dict[str, Tensor]] = {}
    for key, value in tensors.items():
        name, quantity = key.rsplit("/", 1)
        states.setdefault(name, {})[quantity] = value
    names = {parameter: name for name, parameter in network.named_parameters()}
    unknown = states.keys() - set(names.values())
    if unknown:
        raise ValueError(
            f"the optimizer's state has parameters that the network lacks: {sorted(unknown)}; "
            "resume with the network settings of the saved run"
        )
    state = optimizer.state_dict()
    state["state"] = {}
    parameters = [p for group in optimizer.param_groups for p in group["params"]]
    for i, parameter in enumerate(parameters):
        if names[parameter] in states:
            state["state"][i] = {
                quantity: laid_out_as(parameter, value)
                for quantity, value in states[names[parameter]].items()
            }
    optimizer.load_state_dict(state)


def laid_out_as(parameter: Tensor, value: Tensor) -> Tensor:
    """Copies `value` into the parameter's memory layout. Fused optimizers ignore strides."""
    if value.shape != parameter.shape:
        return value.clone()
    return torch.empty_like(parameter, requires_grad=False).copy_(value)
