"""Compiled linear layers, convolutions and scalar decoding, compared with NumPy and PyTorch."""

import ctypes

import numpy as np
import pytest
import torch

from muzero.accel.inference import panels
from muzero.accel.inference.emit import to_bfloat16
from muzero.accel.inference.executor import read_scalar
from muzero.accel.inference.functions import functions
from muzero.accel.inference.images import Images
from muzero.accel.inference.layers import (
    VECTOR,
    PackedLayer,
    Workspace,
    address,
    aligned,
    round_up,
)
from muzero.accel.inference.records import PLACES, PLAN, Records
from muzero.network.support import Support

needs_avx512_bf16 = pytest.mark.skipif(
    not panels.has_avx512_bf16(), reason="this CPU has no AVX512_BF16"
)
TYPES = [
    pytest.param(panels.FLOAT32, id="float32"),
    pytest.param(panels.BFLOAT16_BITS, id="avx512_bf16", marks=needs_avx512_bf16),
]


def run(job: Records, dtype: panels.Number) -> None:
    run_layer = ctypes.CFUNCTYPE(None, ctypes.c_void_p)(functions(dtype).run_layer)
    run_layer(address(job))


def to_numbers(x: np.ndarray, dtype: panels.Number) -> np.ndarray:
    return to_bfloat16(x) if dtype != panels.FLOAT32 else x


def to_floats(numbers: np.ndarray) -> np.ndarray:
    if numbers.dtype == np.float32:
        return numbers
    return (numbers.astype(np.uint32) << 16).view(np.float32)


def random_values(rng: np.random.Generator, shape, dtype: panels.Number) -> np.ndarray:
    """Return random numbers that `dtype` represents exactly."""
    x = rng.normal(size=shape).astype(np.float32)
    return to_floats(to_numbers(x, dtype))


@pytest.mark.parametrize("dtype", TYPES)
@pytest.mark.parametrize("num_rows", [*range(1, 18), 31, 32, 33, 64])
@pytest.mark.parametrize(("num_inputs", "num_outputs"), [(5, 3), (33, 17), (40, 48), (64, 70)])
def test_linear_layer_matches_matmul(dtype, num_rows, num_inputs, num_outputs):
    rng = np.random.default_rng(num_rows)
    depth, width = round_up(num_inputs, VECTOR), round_up(num_outputs, VECTOR)
    layer = PackedLayer(1, depth, width, relu=True, dtype=dtype)
    matrix = random_values(rng, (1, num_inputs, num_outputs), dtype)
    layer.write(matrix, None)
    x = random_values(rng, (num_rows, num_inputs), dtype)
    inputs = aligned((num_rows, depth), dtype)
    inputs[:num_rows, :num_inputs] = to_numbers(x, dtype)
    out = aligned((num_rows + 1, width), np.float32)
    out[num_rows] = 7.0
    biases = aligned((3, width), np.float32)
    biases[:, :num_outputs] = rng.normal(size=(3, num_outputs))
    bias_rows = rng.integers(0, 3, num_rows)
    space = Workspace(64)  # keeps the job's arrays alive
    job = space.job(
        layer,
        address(inputs),
        address(out),
        bias=address(biases),
        bias_rows=address(bias_rows),
        to_float=1,
        row_length=num_rows,
        image_step=num_rows,
    )
    run(job, dtype)
    expected = np.maximum(x.astype(np.float64) @ matrix[0] + biases[bias_rows, :num_outputs], 0.0)
    np.testing.assert_allclose(out[:num_rows, :num_outputs], expected, rtol=1e-4, atol=2e-5)
    assert (out[:num_rows, num_outputs:] == 0.0).all()
    assert (out[num_rows] == 7.0).all()


@pytest.mark.parametrize("dtype", TYPES)
@pytest.mark.parametrize(
    ("height", "width", "channels"),
    [(6, 7, 32), (1, 1, 5), (3, 4, 40), (2, 19, 8), (13, 13, 16), (5, 5, 33)],
)
def test_convolution_matches_torch(dtype, height, width, channels):
    rng = np.random.default_rng(0)
    num_images = 3
    depth = round_up(channels, VECTOR)
    space = Workspace(num_images * (height + 1) * (width + 1))
    images = Images(height, width, num_images, space, dtype)
    x, extra, out = (images.buffer(depth) for _ in range(3))
    layer = PackedLayer(9, depth, depth, relu=True, dtype=dtype)
    weight = random_values(rng, (channels, channels, 3, 3), dtype) * np.float32(0.25)
    bias = rng.normal(size=channels).astype(np.float32)
    layer.write(weight.transpose(2, 3, 1, 0).reshape(9, channels, channels), bias)

    def view(at: int) -> np.ndarray:
        """Return the padded image buffer at an address as `[m, H + 1, W + 1, depth]`."""
        count = num_images * (height + 1) * (width + 1) * depth
        kind = ctypes.c_uint16 if dtype != panels.FLOAT32 else ctypes.c_float
        flat = np.ctypeslib.as_array(ctypes.cast(at, ctypes.POINTER(kind)), (count,))
        return flat.reshape(num_images, height + 1, width + 1, depth)

    given = random_values(rng, (2, num_images, height, width, channels), dtype)
    for at, values in zip((x, extra), given, strict=True):
        view(at)[:, 1:, :-1, :channels] = to_numbers(values, dtype)
    job = images.convolution(layer, x, out, extra=extra)
    job["num_images"] = num_images
    run(job, dtype)
    convolved = torch.nn.functional.conv2d(
        torch.from_numpy(given[0].transpose(0, 3, 1, 2)).double(),
        torch.from_numpy(weight).double(),
        torch.from_numpy(bias).double(),
        padding=1,
    )
    expected = np.maximum(convolved.numpy().transpose(0, 2, 3, 1) + given[1], 0.0)
    result = to_floats(np.ascontiguousarray(view(out)))
    tolerance = (
        {"rtol": 2**-8, "atol": 1e-4} if dtype != panels.FLOAT32 else {"rtol": 1e-4, "atol": 1e-4}
    )
    np.testing.assert_allclose(result[:, 1:, :-1, :channels], expected, **tolerance)
    # The padding must stay zero, because the next layer reads it.
    result[:, 1:, :-1, :channels] = 0.0
    assert not result.any()


@pytest.mark.parametrize("dtype", TYPES)
def test_nan_propagates(dtype):
    layer = PackedLayer(1, 32, 16, relu=True, dtype=dtype)
    layer.write(np.ones((1, 32, 16), np.float32), None)
    inputs = aligned((40, 32), dtype)
    inputs[1] = to_numbers(np.full((1, 32), np.nan, np.float32), dtype)
    out = aligned((3, 16), np.float32)
    space = Workspace(8)
    job = space.job(layer, address(inputs), address(out), to_float=1, row_length=3, image_step=3)
    run(job, dtype)
    assert np.isnan(out[1]).all() and (out[[0, 2]] == 0.0).all()


def test_rounding_is_to_the_nearest_bfloat16():
    rng = np.random.default_rng(0)
    x = rng.normal(size=5000).astype(np.float32)
    x[:4] = (np.inf, -np.inf, 0.0, 1.00390625)  # the last is a tie, which rounds to even
    expected = torch.from_numpy(x).bfloat16().view(torch.int16).numpy().view(np.uint16)
    assert np.array_equal(to_bfloat16(x), expected)
    assert np.isnan(to_floats(to_bfloat16(np.array([np.nan], np.float32))))


@pytest.mark.parametrize(
    "support",
    [
        Support(1.0, 3, False),
        Support(2.0, 17, False),
        Support(10.0, 51),
        Support(300.0, 601),
        Support(22.0, 255),
    ],
)
def test_read_scalar_matches_support_decode(support):
    generator = torch.Generator().manual_seed(0)
    logits = torch.randn(8, support.size + 40, generator=generator) * 3.0
    logits[3] = 4.25
    logits[4, 3 : 3 + support.size - 1] = -np.inf
    array = logits.numpy()
    width = np.float32(support.atom_width)

    def read(row: int) -> np.float32:
        at = address(array) + 4 * (row * array.shape[1] + 3)
        return read_scalar(at, support.size, width, support.transform)

    expected = support.decode(logits[:, 3 : 3 + support.size]).numpy()
    np.testing.assert_allclose([read(row) for row in range(8)], expected, rtol=2e-5, atol=1e-5)
    assert read(3) == 0.0
    logits[5, 3] = np.nan
    assert np.isnan(read(5))


def test_per_call_plan_fields_are_contiguous():
    assert [PLAN.fields[name][1] for name in PLACES] == [8 * place for place in range(len(PLACES))]
