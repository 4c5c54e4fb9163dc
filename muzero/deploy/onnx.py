"""Converts an agent's network to ONNX, and verifies the result against the agent itself.

The ONNX packages are an extra, and are imported only when they are used.
"""

import importlib.util
import json
import logging
import warnings
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from dataclasses import replace
from functools import partial
from typing import Any

import numpy as np
import numpy.typing as npt
import torch
from torch import Tensor

from muzero.deploy.description import MIXTURE_MEANINGS, describe, meanings
from muzero.deploy.graphs import Graph, InitialInference, RecurrentInference
from muzero.deploy.playthrough import Playthrough, play_through
from muzero.deploy.policy import Policy
from muzero.deploy.preprocessing import Preprocessing
from muzero.deploy.single_frames import StackedInput, with_single_frames
from muzero.envs.gym.frames import MASK
from muzero.envs.interface import takes_single_frames
from muzero.host.extras import install_extra
from muzero.network.base import MuZeroNetwork
from muzero.network.chance import StochasticNetwork
from muzero.runtime.assembly.components import Builder
from muzero.runtime.players import make_agent

DESCRIPTION = "agent.json"
STACKED_POLICY = "policy_stacked.onnx"
"""A policy with plain tensor inputs, for runtimes without the optional type of `policy.onnx`."""
OPSET = 18
_PACKAGES = ("onnx", "onnxscript", "onnxruntime")
_TRACED_BATCH = 2  # PyTorch treats a dimension of 1 as fixed
_TOLERANCE = 2e-3  # relative to an output's largest entry, or to 1


Arrays = Mapping[str, npt.NDArray[Any]]


def onnx_files(builder: Builder, weights: Mapping[str, Tensor], step: int) -> dict[str, bytes]:
    """Returns the verified models and their description, by file name.

    Raises:
        ValueError: The extra is not installed, or the network cannot be exported.
    """
    if missing := [name for name in _PACKAGES if importlib.util.find_spec(name) is None]:
        raise ValueError(f"format=onnx needs {', '.join(missing)}: {install_extra('onnx')}")
    network = builder.network()
    if isinstance(network, StochasticNetwork):
        raise ValueError(
            "format=onnx does not support networks with chance codes (network.num_chance_codes="
            f"{network.num_chance_codes}), whose search also needs afterstates; use format=agent"
        )
    network.load_state_dict(weights)
    network.eval().requires_grad_(False).prepare_inference()
    files: dict[str, bytes] = builder.algorithm.make("onnx", builder, network, weights, step)
    return files


def search_files(
    builder: Builder,
    network: MuZeroNetwork,
    weights: Mapping[str, Tensor],
    step: int,
    own_meanings: Mapping[str, str] = {},
) -> dict[str, bytes]:
    """Exports a policy and the two models of a search."""
    entries = {}
    if (weight := network.model_weight()) is not None:
        own_meanings, entries = (
            {**MIXTURE_MEANINGS, **own_meanings},
            {"model_weight": float(weight)},
        )
    steps, played = _play(builder, weights, step)
    observation, action = _network_inputs(builder, played)
    initial, policy = InitialInference(network), Policy(network, steps, played.mask_layout)
    recurrent = RecurrentInference(network, builder.config.targets.gamma)
    legal = torch.tensor(played.legal)
    latent = initial(observation, legal)[0].contiguous()
    graphs: dict[str, tuple[Graph, tuple[Tensor, ...]]] = {
        "initial_inference": (initial, (observation, legal)[: len(initial.inputs)]),
        "recurrent_inference": (recurrent, (latent, action)),
        "policy": (policy, tuple(torch.tensor(played.inputs[name]) for name in policy.inputs)),
    }
    files, models = {}, {}
    for name, (module, inputs) in graphs.items():
        with _explained(name, module, builder):
            model, outputs = _export(module.eval(), inputs)
            if module is policy:
                _compare_with_agent(policy, outputs, played, latent)
            if takes_single_frames(builder.config.env) and module is not recurrent:
                if module is policy:
                    files[STACKED_POLICY] = model
                model = _with_single_frames(model, module, inputs)
        files[f"{name}.onnx"] = model
        texts = meanings(name, own_meanings)
        if builder.config.env.tracker:
            texts["observation"] = "The output of a tracker; see frame.description."
        models[name] = {
            "file": f"{name}.onnx",
            "inputs": _signature(texts, _arrays(module.inputs, inputs)),
            "outputs": _signature(texts, outputs),
        }
    if STACKED_POLICY in files:
        models["policy"]["stacked_file"] = STACKED_POLICY
    if (layout := builder.spec.state_layout) and layout.export_warning:
        logging.getLogger(__name__).warning(layout.export_warning)
    description = describe(builder, step, steps, played.mask_layout) | {"models": models}
    return files | _described(description | entries)


def _with_single_frames(model: bytes, module: Graph, inputs: tuple[Tensor, ...]) -> bytes:
    """Returns the model that also takes single frames, after verifying it with both forms."""
    count = module.network.spec.num_stacked_frames
    shapes = {name: x.shape[1:] for name, x in _arrays(module.inputs, inputs).items()}
    if isinstance(module, Policy):
        stacked = {name: StackedInput(x[1:], x) for name, x in shapes.items() if name != MASK}
    else:
        shape = shapes["observation"]
        stacked = {"observation": StackedInput((shape[0] // count, *shape[1:]), shape)}
    model = with_single_frames(model, stacked, count)

    session = _checked_session(model)
    _verify(session, module, inputs)
    single, repeated = {}, dict(zip(module.inputs, inputs, strict=True))
    for name, (frame, stack) in stacked.items():
        newest = repeated[name].reshape(-1, count, *frame)[:, -1]
        single[name] = newest.numpy()
        repeated[name] = torch.stack([newest] * count, 1).reshape(-1, *stack)
    _verify(session, module, list(repeated.values()), **single)
    return model


def policy_files(
    builder: Builder,
    policy: Graph,
    inputs: tuple[Tensor, ...],
    texts: Mapping[str, str],
    description: dict[str, Any],
) -> dict[str, bytes]:
    """Exports only a policy.

    Args:
        inputs: A batch on which the model is traced and verified.
        texts: A description of each input and output.
        description: The contents of `agent.json`, without the models.
    """
    with _explained("policy", policy, builder):
        model, outputs = _export(policy.eval(), inputs)
    signature = {
        "file": "policy.onnx",
        "inputs": _signature(texts, _arrays(policy.inputs, inputs)),
        "outputs": _signature(texts, outputs),
    }
    return {"policy.onnx": model} | _described(description | {"models": {"policy": signature}})


def _described(description: dict[str, Any]) -> dict[str, bytes]:
    return {DESCRIPTION: (json.dumps(description, indent=2) + "\n").encode()}


def _play(
    builder: Builder, weights: Mapping[str, Tensor], step: int
) -> tuple[Preprocessing, Playthrough]:
    """Plays with the agent as `load_agent` builds it, in float32 and without a search."""
    search = replace(builder.config.search, backend="torch", bfloat16=False, device="cpu")
    search = replace(search, revisit_cost=0.0)  # an exported policy does not remember its moves
    builder = replace(builder, config=replace(builder.config, search=search))
    agent = make_agent(builder, weights, step, batch_size=1, num_simulations=0)
    with closing(agent.make_env()) as env:
        steps = Preprocessing.of(builder.config.env, builder.spec, env)
        return steps, play_through(agent, env, steps)


def _network_inputs(builder: Builder, played: Playthrough) -> tuple[Tensor, Tensor]:
    """Returns the played observations as `initial_inference` takes them, and random actions."""
    spec = builder.spec
    observation = torch.tensor(played.observation.astype(spec.frame_dtype))
    legal = np.ones((len(observation), spec.num_actions), np.bool_)
    action = torch.tensor(spec.actions.random_moves(legal, np.random.default_rng(0)))
    return (
        observation if observation.dtype == torch.uint8 else observation.float(),
        action.float() if spec.actions.num_coordinates else action.long(),
    )


@contextmanager
def _explained(name: str, module: Graph, builder: Builder) -> Iterator[None]:
    """Turns a failure into a ValueError that says whose code has to change."""
    try:
        yield
    except Exception as error:  # the exporter and the runtime share no base class
        # The network has passed in the other graphs before `Policy` is exported.
        if builder.config.network.target is not None and not isinstance(module, Policy):
            advice = (
                "A custom network must be traceable by torch.export for any batch size (it must "
                "not branch on tensor values), and may only use operators that ONNX has."
            )
        else:
            advice = (
                f"This is a fault of muzero-trainer or of the exporter (torch {torch.__version__}),"
                " not of your code or settings. Please report it; a newer torch may avoid it."
            )
        raise ValueError(
            f"format=onnx: {name} of {type(module.network).__name__} cannot be exported: "
            f"{_root_cause(error)}\n{advice} format=agent works for every network."
        ) from error


def _export(module: Graph, inputs: tuple[Tensor, ...]) -> tuple[bytes, Arrays]:
    """Returns a model that reproduces the module, and its outputs for all of `inputs`."""
    with _quiet():
        program = torch.onnx.export(
            _trace(module, inputs),
            input_names=module.inputs,
            output_names=module.outputs,
            opset_version=OPSET,
            dynamo=True,
            verbose=False,
        )
    assert program is not None
    model = program.model_proto
    _finish(model)
    serialized: bytes = model.SerializeToString()
    session = _checked_session(serialized)
    _verify(session, module, [tensor[:1] for tensor in inputs])
    return serialized, _verify(session, module, inputs)


def _checked_session(model: bytes) -> Any:
    """Returns a session of ONNX Runtime, which by itself accepts some invalid models."""
    import onnx
    import onnxruntime

    onnx.checker.check_model(model, full_check=True)
    return onnxruntime.InferenceSession(model, providers=["CPUExecutionProvider"])


def _verify(session: Any, module: Graph, inputs: Sequence[Tensor], **short: Any) -> Arrays:
    """Returns the session's outputs, or raises ValueError if they are not the module's.

    Args:
        short: Equivalent forms of some inputs, which the session gets instead.
    """
    arrays = _arrays(module.inputs, inputs)
    outputs = dict(zip(module.outputs, session.run(None, {**arrays, **short}), strict=True))
    expected = _arrays(module.outputs, module(*inputs))
    if isinstance(module, Policy):  # rounding may decide between two nearly equal actions
        expected |= _actions(module, outputs["policy_logits"], arrays)
    _compare(outputs, expected, "PyTorch")
    return outputs


class _ListInput(torch.nn.Module):
    """Takes a module's inputs as one argument, whatever its signature."""

    def __init__(self, module: Graph) -> None:
        super().__init__()
        self.wrapped = module

    def forward(self, inputs: list[Tensor]) -> Any:
        return self.wrapped(*inputs)


def _trace(module: Graph, inputs: tuple[Tensor, ...]) -> torch.export.ExportedProgram:
    """Traces a module for any batch size. `torch.onnx.export` might fix the size silently."""
    batch = torch.export.Dim("batch")
    trace = partial(
        torch.export.export,
        _ListInput(module).eval(),
        ([tensor[:_TRACED_BATCH].clone() for tensor in inputs],),
        dynamic_shapes=([{0: batch} for _ in inputs],),
    )
    try:
        return trace(strict=False)
    except Exception:
        # Strict tracing supports less of Python, but keeps `len(tensor)` symbolic.
        return trace(strict=True)


def _finish(model: Any) -> None:
    """Names the batch dimension, and removes stack traces, which contain this machine's paths."""
    graph = model.graph
    for value in (*graph.input, *graph.output):
        value.type.tensor_type.shape.dim[0].dim_param = "batch"
    del graph.value_info[:]
    for part in (graph, *graph.node):
        del part.metadata_props[:]


def _compare_with_agent(
    policy: Policy, outputs: Arrays, played: Playthrough, latent: Tensor
) -> None:
    """Raises ValueError unless the model's `outputs` are the results of `agent.choose`."""
    # Given the agent's logits, so that only the choice and its mapping can differ.
    actions = _actions(policy, played.outputs["policy_logits"], played.inputs)
    _compare({**outputs, **actions}, {**played.outputs, "latent": latent.numpy()}, "agent.choose")


def _actions(policy: Policy, logits: npt.NDArray[Any], inputs: Arrays) -> dict[str, Any]:
    given = {name: torch.tensor(array) for name, array in inputs.items()}
    actions = policy.actions(torch.tensor(logits), given)
    return _arrays(policy.outputs[: len(actions)], actions)


def _compare(outputs: Arrays, expected: Arrays, reference: str) -> None:
    """Raises ValueError unless floats are close to those of the reference, and the rest equal."""
    for name, actual in outputs.items():
        wanted = expected[name]
        scale = np.abs(wanted.astype(np.float64)).max(initial=1.0, where=np.isfinite(wanted))
        tolerance = _TOLERANCE * scale if wanted.dtype.kind == "f" else 0.0
        if actual.shape != wanted.shape or not np.allclose(actual, wanted, 0.0, tolerance):
            raise ValueError(f"its output {name!r} differs between ONNX Runtime and {reference}")


def _arrays(names: Sequence[str], tensors: Sequence[Tensor]) -> dict[str, npt.NDArray[Any]]:
    return {name: tensor.numpy() for name, tensor in zip(names, tensors, strict=True)}


def _signature(texts: Mapping[str, str], arrays: Arrays) -> dict[str, Any]:
    return {
        name: {
            "dtype": array.dtype.name,
            "shape": ["batch", *array.shape[1:]],
            "description": texts[name.partition(".")[0]],
        }
        for name, array in arrays.items()
    }


def _root_cause(error: BaseException) -> str:
    while error.__cause__ is not None:
        error = error.__cause__
    return " ".join(str(error).strip().splitlines()[:2])[:400] or type(error).__name__


@contextmanager
def _quiet() -> Iterator[None]:
    """Hides the exporter's notes about its own internals, such as a missing torchvision."""
    # The others report on a first attempt at tracing, even if the second succeeds.
    names = "torch.onnx", "torch._guards", "torch.fx.experimental.symbolic_shapes"
    levels = {each: each.level for each in map(logging.getLogger, names)}
    for logger in levels:
        logger.setLevel(logging.CRITICAL)
    try:
        with warnings.catch_warnings(action="ignore"):
            yield
    finally:
        for logger, level in levels.items():
            logger.setLevel(level)
