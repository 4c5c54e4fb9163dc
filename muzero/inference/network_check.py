"""Checks a custom network for mistakes that would otherwise only show as poor learning."""

from collections.abc import Iterator
from copy import deepcopy
from typing import Any, cast

import numpy as np
import numpy.typing as npt
import torch
from torch import Tensor, nn
from torch.nn.modules.batchnorm import _BatchNorm

from mcts.base import Selection
from muzero.inference.layout_check import transition_problems, wrong_tensor
from muzero.inference.local import LocalModel
from muzero.network.base import MuZeroNetwork, NetworkSpec, Unrolled
from muzero.network.chance import StochasticNetwork
from muzero.network.changes.categorical import CategoricalNetwork
from muzero.network.changes.layout_network import LayoutNetwork
from muzero.network.changes.scalar import ScalarNetwork
from muzero.network.step_norm import StepNorm1d, StepNorm2d, shared_statistics
from muzero.network.structured import StructuredSpec

NUM_OBSERVATIONS = 7
"""A batch size that rarely equals another dimension, so that swapped axes show."""
_NUM_STEPS = 2
_TOLERANCE = 1e-3
Outputs = dict[str, Tensor]


def check_network(network: MuZeroNetwork, observation: npt.NDArray[Any] | None = None) -> list[str]:
    """Returns a description of each problem found in a network; an empty list if there is none.

    It checks output shapes, that batch elements are independent, that the state dict holds all
    state, and that the search computes what training does. The checks run on CPU copies with
    perturbed weights, because heads that start at zero would hide differences. Exceptions raised by
    the network propagate.

    Args:
        observation: At least two different observations `[B, *O]`; None uses random numbers.

    Raises:
        ValueError: The network has chance codes, or `observation` has the wrong shape.
    """
    spec, rng = network.spec, np.random.default_rng(0)
    if isinstance(network, StochasticNetwork):
        raise ValueError("check_network does not support networks with chance codes")
    if observation is None:
        observation = _random_observations(spec, rng)
    if len(observation) < 2 or observation.shape[1:] != spec.observation_shape:
        raise ValueError(
            f"observation has shape {list(observation.shape)}; give at least two observations "
            f"of shape {list(spec.observation_shape)}"
        )
    legal = np.ones((len(observation), spec.num_actions), np.bool_)
    actions = np.stack([spec.actions.random_moves(legal, rng) for _ in range(_NUM_STEPS)])
    action = torch.tensor(actions, dtype=None if spec.actions.num_coordinates else torch.int64)
    with torch.random.fork_rng(devices=[]), torch.no_grad():
        torch.default_generator.manual_seed(0)
        return list(_problems(deepcopy(network).cpu().eval(), torch.tensor(observation), action))


def _random_observations(spec: NetworkSpec, rng: np.random.Generator) -> npt.NDArray[Any]:
    if not (isinstance(spec, StructuredSpec) and spec.layout.is_packed):
        return rng.random((NUM_OBSERVATIONS, *spec.observation_shape), np.float32)
    # Random bytes would include NaNs.
    frames = [
        spec.layout.pack([rng.random(part.shape) / part.scale for part in spec.layout.parts])
        for _ in range(NUM_OBSERVATIONS * spec.num_stacked_frames)
    ]
    return np.reshape(frames, (NUM_OBSERVATIONS, -1))


def _problems(initial: MuZeroNetwork, observation: Tensor, action: Tensor) -> Iterator[str]:
    yield from _unregistered_layers(initial)
    network = deepcopy(initial)
    for parameter in network.parameters():
        if parameter.requires_grad:
            parameter.add_(0.05 * torch.randn_like(parameter))
    if wrong := list(_wrong_outputs(network, observation, action[0])):
        yield from wrong
        return
    yield from _plain_batch_norms(network, observation, action[0])
    with shared_statistics(network.train(), len(observation)):
        network.unroll(observation, action)  # updates running statistics
    expected = _unrolled(network.eval(), observation, action)
    if differing := _differences(expected, _unrolled(network, observation, action)):
        yield (
            f"two identical calls in eval mode give different {differing}; "
            "use randomness and update state only if self.training"
        )
        return
    alone = _unrolled(network, observation[-1:], action[:, -1:])
    if differing := _differences({name: x[:, -1:] for name, x in expected.items()}, alone):
        yield (
            f"an observation's {differing} depend on the rest of the batch; "
            "check batch_first=True and the axes of reductions and reshapes"
        )
        return
    restored = deepcopy(initial)
    restored.load_state_dict(network.state_dict())
    if differing := _differences(expected, _unrolled(restored, observation, action)):
        yield (
            f"{differing} change when the state dict is loaded into a new network; "
            "keep state that training changes in parameters or persistent buffers"
        )
    elif differing := _differences(expected, _searched(initial, network, observation, action)):
        yield (
            f"the search computes different {differing} than training; unroll, recurrent_inference "
            "and prepare_inference must agree with represent, step and predict"
        )


def _unregistered_layers(network: nn.Module) -> Iterator[str]:
    registered = {id(parameter) for parameter in network.parameters()}
    for prefix, module in network.named_modules():
        for name, value in vars(module).items():
            if name == "_modules" or not isinstance(value, list | tuple | dict):
                continue
            for item in value.values() if isinstance(value, dict) else value:
                held = item.parameters() if isinstance(item, nn.Module) else [item]
                if any(isinstance(x, nn.Parameter) and id(x) not in registered for x in held):
                    yield (
                        f"{f'{prefix}.{name}'.lstrip('.')} holds parameters in a plain "
                        f"{type(value).__name__}, so "
                        "they are neither trained nor saved; use nn.ModuleList, nn.ModuleDict or "
                        "nn.ParameterList"
                    )
                    break


def _wrong_outputs(network: MuZeroNetwork, observation: Tensor, action: Tensor) -> Iterator[str]:
    def wrong(name: str, output: object, *shape: int) -> Iterator[str]:
        return wrong_tensor(name, output, len(observation), *shape)

    if isinstance(network, LayoutNetwork) and (
        problems := transition_problems(network, observation, action)
    ):
        yield from problems
        return
    latent = network.represent(observation)
    if problems := list(wrong("latent of represent", latent, *network.latent_shape)):
        yield from problems
        return
    predicted: object = network.predict(latent)
    if isinstance(predicted, tuple | list) and len(predicted) == 2:
        yield from wrong("policy logits of predict", predicted[0], network.spec.num_actions)
        yield from wrong("value logits of predict", predicted[1], network.value_support.size)
    else:
        yield "predict must return (policy_logits, value_logits)"
    before = latent.clone()
    stepped: object = network.step(latent, action)
    if not (isinstance(stepped, tuple | list) and len(stepped) == 3):
        yield "step must return (next_latent, reward_logits, turn_logit or None)"
        return
    if not torch.equal(latent, before):
        yield "step modifies its input latent in place; clone it first"
    yield from wrong("latent of step", stepped[0], *network.latent_shape)
    if not isinstance(network, ScalarNetwork):  # its base class makes them
        yield from wrong("reward logits of step", stepped[1], network.reward_support.size)
    if network.spec.has_turn_head:
        yield from wrong("turn logit of step (spec.has_turn_head is true)", stepped[2])
    elif stepped[2] is not None:
        yield "turn logit of step: must be None, because spec.has_turn_head is false"


def _plain_batch_norms(
    network: MuZeroNetwork, observation: Tensor, action: Tensor
) -> Iterator[str]:
    """Finds standard BatchNorm layers in the functions that run at every unroll step."""
    latent, called = network.represent(observation), set()
    hooks = [
        module.register_forward_hook(lambda *_, name=name: called.add(name))
        for name, module in network.named_modules()
        if isinstance(module, _BatchNorm) and not isinstance(module, StepNorm1d | StepNorm2d)
    ]
    network.recurrent_inference(latent, action)
    for hook in hooks:
        hook.remove()
    if called:
        yield (
            f"{', '.join(sorted(called))}: standard BatchNorm normalizes each unroll step "
            "separately in training, "
            "but the search has one set of statistics; use muzero.network.StepNorm1d or "
            "StepNorm2d, or LayerNorm"
        )


def _unrolled(network: MuZeroNetwork, observation: Tensor, action: Tensor) -> Outputs:
    """Returns the outputs of the training path, steps first."""
    unrolled = network.unroll(observation, action)
    if isinstance(network, CategoricalNetwork):
        unrolled = _with_searched_steps(network, unrolled, action)
    rewards = (
        edge[0]
        for edge in map(network.edge, unrolled.latents, unrolled.reward_logits, strict=False)
    )
    outputs = {
        "policies": unrolled.policy_logits,
        "values": network.value_support.decode(unrolled.value_logits),
        "rewards": torch.stack(list(rewards)),
    }
    if unrolled.turn_logits is not None:
        outputs["turns"] = torch.where(unrolled.turn_logits > 0.0, 1.0, -1.0)
    return outputs


def _with_searched_steps(network: MuZeroNetwork, unrolled: Unrolled, action: Tensor) -> Unrolled:
    """Keeps only the roots of an unroll, since a search masks illegal moves and ended games."""
    latent, steps = unrolled.latents[0], []
    for played in action:
        steps.append(network.recurrent_inference(latent, played))
        latent = steps[-1].latent
    return unrolled._replace(
        policy_logits=torch.stack([unrolled.policy_logits[0], *(x.policy_logits for x in steps)]),
        value_logits=torch.stack([unrolled.value_logits[0], *(x.value_logits for x in steps)]),
        reward_logits=torch.stack([cast("Tensor", x.reward_logits) for x in steps]),
    )


def _searched(
    initial: MuZeroNetwork, network: MuZeroNetwork, observation: Tensor, action: Tensor
) -> Outputs:
    """Returns the same outputs from the search's model, which gets its weights as in a run."""
    size = len(observation)
    model = LocalModel(initial, batch_size=size, num_nodes=len(action) + 1, discount=1.0)
    model.load(network.state_dict(), version=1)
    root = model.roots(observation.numpy())
    policies, values, rewards, turns = [root.prior_logits], [root.value], [], []
    rows = np.arange(size, dtype=np.int32)
    for depth, chosen in enumerate(action.numpy().astype(network.spec.actions.dtype)):
        parent = np.full_like(rows, depth)
        output = model.recurrent(Selection(rows, parent, chosen, parent + 1))
        policies.append(output.prior_logits.copy())
        values.append(output.value.copy())
        rewards.append(output.reward.copy())
        turns.append(output.discount.copy())
    outputs = {"policies": policies, "values": values, "rewards": rewards, "turns": turns}
    return {name: torch.tensor(np.stack(arrays)) for name, arrays in outputs.items()}


def _differences(expected: Outputs, actual: Outputs) -> str:
    """Returns the names of the outputs that differ; empty if none does."""
    return ", ".join(
        name
        for name, value in expected.items()
        # Relative to the largest entry: a decoded value near 0 is a difference of large terms.
        if not (value - actual[name]).abs().max() <= _TOLERANCE * (1.0 + value.abs().max())
    )
