"""Lets the models of a game with passes take single observations, as well as stacked ones.

Such a game gets its stack without the command asking for it, so callers may not know of it.
"""

from collections.abc import Mapping
from typing import NamedTuple

import numpy as np


class StackedInput(NamedTuple):
    """The shapes of one input, without the batch."""

    frame: tuple[int, ...]
    stack: tuple[int, ...]
    """The frames, along a new first axis or concatenated along their own."""


def with_single_frames(model: bytes, inputs: Mapping[str, StackedInput], num_frames: int) -> bytes:
    """Returns the ONNX model in which each of the `inputs` repeats a single frame."""
    import onnx

    proto = onnx.load_from_string(model)
    graph = proto.graph
    for value in graph.input:
        if value.name not in inputs:
            continue
        frame, stack = inputs[value.name]
        given = value.name
        nodes = []
        if len(frame) == len(stack):
            value.type.tensor_type.shape.dim[1].dim_param = "channels"
        else:
            # A tensor input must declare one rank, but the content of an optional one need not.
            content = onnx.helper.make_tensor_type_proto(value.type.tensor_type.elem_type, None)
            value.type.CopyFrom(onnx.helper.make_optional_type_proto(content))
            given = f"{value.name}/given"
            nodes.append(onnx.helper.make_node("OptionalGetElement", [value.name], [given]))

        steps = (
            ("Reshape", [0, -1, *frame]),
            ("Expand", [1, num_frames, *frame]),
            ("Reshape", [0, *stack]),
        )
        names = [given, *(f"{value.name}/{step}" for step in ("split", "repeated", "stacked"))]
        for node in graph.node:
            node.input[:] = [names[-1] if name == value.name else name for name in node.input]
        for index, (operator, shape) in enumerate(steps):
            source, target = names[index : index + 2]
            constant = onnx.numpy_helper.from_array(np.array(shape, np.int64), f"{target}/shape")
            graph.initializer.append(constant)
            nodes.append(onnx.helper.make_node(operator, [source, constant.name], [target]))
        for index, node in enumerate(nodes):
            graph.node.insert(index, node)
    serialized: bytes = proto.SerializeToString()
    return serialized
