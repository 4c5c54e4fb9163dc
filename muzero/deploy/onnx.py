"""Converts an agent's network to ONNX, and verifies the result with ONNX Runtime.

The ONNX packages are an extra, and are imported only when they are used.
"""

import importlib.util
import json
import logging
import warnings
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from functools import partial
from typing import Any

import numpy as np
import torch
from torch import Tensor

from muzero.deploy.description import MEANINGS, describe
from muzero.deploy.graphs import InitialInference, RecurrentInference
from muzero.network.chance.base import StochasticNetwork
from muzero.runtime.build.components import Builder
from muzero.runtime.custom_network import sample_observations

DESCRIPTION = "agent.json"
OPSET = 18
_PACKAGES = ("onnx", "onnxscript", "onnxruntime")
_TRACED_BATCH = 2  # PyTorch treats a dimension of 1 as fixed
_CHECKED_BATCHES = (1, 3)
_TOLERANCE = 2e-3  # relative to an output's largest entry, or to 1


def onnx_files(builder: Builder, weights: Mapping[str, Tensor], step: int) -> dict[str, bytes]:
    """Returns the two models and their description, by file name.

    Raises:
        ValueError: The extra is not installed, or the network cannot be exported.
    """
    if missing := [name for name in _PACKAGES if importlib.util.find_spec(name) is None]:
        raise ValueError(
            f"format=onnx needs {', '.join(missing)}: pip install 'muzero-trainer[onnx]'"
        )
    network = builder.network()
    if isinstance(network, StochasticNetwork):
        raise ValueError(
            "format=onnx does not support networks with chance codes (network.num_chance_codes="
            f"{network.num_chance_codes}), whose search also needs afterstates; use format=agent"
        )
    network.load_state_dict(weights)
    network.eval().requires_grad_(False).prepare_inference()
    observation, action = _sample_inputs(builder)
    initial = InitialInference(network)
    recurrent = RecurrentInference(network, builder.config.targets.gamma)
    files, models = {}, {}
    for name, module, inputs in (
        ("initial_inference", initial, (observation,)),
        ("recurrent_inference", recurrent, (initial(observation)[0].contiguous(), action)),
    ):
        files[f"{name}.onnx"], signature = _export(name, module, inputs)
        models[name] = {"file": f"{name}.onnx", **signature}
    description = describe(builder, step) | {"models": models}
    return files | {DESCRIPTION: (json.dumps(description, indent=2) + "\n").encode()}


def _sample_inputs(builder: Builder) -> tuple[Tensor, Tensor]:
    """Returns observations and actions for the largest checked batch."""
    size, spec = max(_CHECKED_BATCHES), builder.spec
    observation = torch.tensor(sample_observations(builder)[-size:])
    legal = np.ones((size, spec.num_actions), np.bool_)
    action = torch.tensor(spec.actions.random_moves(legal, np.random.default_rng(0)))
    return (
        observation if observation.dtype == torch.uint8 else observation.float(),
        action.float() if spec.actions.num_coordinates else action.long(),
    )


def _export(
    name: str, module: InitialInference | RecurrentInference, inputs: tuple[Tensor, ...]
) -> tuple[bytes, dict[str, Any]]:
    """Returns a verified model, and the description of its inputs and outputs."""
    import onnxruntime

    try:
        with _quiet():
            program = torch.onnx.export(
                _trace(module.eval(), inputs),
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
        session = onnxruntime.InferenceSession(serialized, providers=["CPUExecutionProvider"])
        for size in _CHECKED_BATCHES:
            _compare(session, module, [tensor[:size] for tensor in inputs])
    except Exception as error:  # the exporter and the runtime share no base class
        raise ValueError(
            f"format=onnx: {name} of {type(module.network).__name__} cannot be exported: "
            f"{_root_cause(error)}\nA network must be traceable by torch.export for any batch size "
            "(it must not branch on tensor values), and may only use operators that ONNX has. "
            "format=agent works for every network."
        ) from error
    return serialized, {
        "inputs": _signature(module.inputs, inputs),
        "outputs": _signature(module.outputs, module(*inputs)),
    }


def _trace(module: torch.nn.Module, inputs: tuple[Tensor, ...]) -> torch.export.ExportedProgram:
    """Traces a module for any batch size. `torch.onnx.export` might fix the size silently."""
    batch = torch.export.Dim("batch")
    trace = partial(
        torch.export.export,
        module,
        tuple(tensor[:_TRACED_BATCH].clone() for tensor in inputs),
        dynamic_shapes=tuple({0: batch} for _ in inputs),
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


def _compare(
    session: Any, module: InitialInference | RecurrentInference, inputs: list[Tensor]
) -> None:
    """Raises ValueError unless ONNX Runtime reproduces PyTorch's outputs."""
    feed = {name: tensor.numpy() for name, tensor in zip(module.inputs, inputs, strict=True)}
    results = zip(module.outputs, session.run(None, feed), module(*inputs), strict=True)
    for name, actual, tensor in results:
        expected = tensor.numpy()
        scale = np.abs(expected).max(initial=1.0, where=np.isfinite(expected))
        if actual.shape != expected.shape or not np.allclose(
            actual, expected, rtol=0.0, atol=_TOLERANCE * scale
        ):
            raise ValueError(f"its output {name!r} differs between ONNX Runtime and PyTorch")


def _signature(names: tuple[str, ...], tensors: tuple[Tensor, ...]) -> dict[str, Any]:
    return {
        name: {
            "dtype": str(tensor.dtype).removeprefix("torch."),
            "shape": ["batch", *tensor.shape[1:]],
            "description": MEANINGS[name],
        }
        for name, tensor in zip(names, tensors, strict=True)
    }


def _root_cause(error: BaseException) -> str:
    while error.__cause__ is not None:
        error = error.__cause__
    return " ".join(str(error).strip().splitlines()[:2])[:400] or type(error).__name__


@contextmanager
def _quiet() -> Iterator[None]:
    """Hides the exporter's notes about its own internals, such as a missing torchvision."""
    logger = logging.getLogger("torch.onnx")
    level = logger.level
    logger.setLevel(logging.ERROR)
    try:
        with warnings.catch_warnings(action="ignore"):
            yield
    finally:
        logger.setLevel(level)
