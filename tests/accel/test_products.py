"""All matrix multiplication backends are exact, and the fastest one is selected."""

import ctypes
from itertools import product

import numpy as np
import pytest
import torch

from muzero.accel.training import products
from muzero.accel.training.panel_products import multiply_with_tiles

LAYOUTS = (np.ascontiguousarray, np.asfortranarray, lambda x: np.repeat(x, 2, axis=1)[:, ::2])


@pytest.mark.parametrize(
    "multiply", [products.multiply_with_torch, products.multiply_with_numpy, multiply_with_tiles]
)
def test_products_are_exact_for_any_shape_and_layout_and_touch_nothing_else(multiply):
    rng = np.random.default_rng(0)
    for rows, depth, width in product((1, 12, 29), (1, 128, 261), (1, 15, 32, 97)):
        # Sums of small integers are exact in any order.
        a, b = rng.integers(-9, 10, (rows, depth)), rng.integers(-9, 10, (depth, width))
        for left, right in product(LAYOUTS, repeat=2):
            room = np.full((rows + 2, width), np.nan, np.float32)
            multiply(left(a.astype(np.float32)), right(b.astype(np.float32)), room[1:-1])
            np.testing.assert_array_equal(room[1:-1], a @ b)
            assert np.isnan(room[[0, -1]]).all()


@pytest.mark.parametrize("shapes", [((2, 3), (4, 5), (2, 5)), ((2, 3), (3, 5), (2, 4))])
def test_tiles_reject_mismatched_shapes(shapes):
    with pytest.raises(ValueError, match="do not fit"):
        multiply_with_tiles(*(np.zeros(shape, np.float32) for shape in shapes))


@pytest.mark.parametrize(
    ("lacks", "chosen"), [(True, multiply_with_tiles), (False, products.multiply_with_torch)]
)
def test_one_thread_uses_tiles_if_mkl_lacks_avx512(monkeypatch, lacks, chosen):
    monkeypatch.setattr(products, "_mkl_lacks_avx512", lambda: lacks)
    monkeypatch.setattr(torch, "get_num_threads", lambda: 1)
    assert products.choose_product() is chosen


def test_numpy_backend_uses_as_many_threads_as_torch(monkeypatch):
    known = products._function(
        np._core._multiarray_umath.__file__, "scipy_openblas_get_corename64_"
    )
    if known is None:
        pytest.skip("NumPy has another library than OpenBLAS here")
    known.restype = ctypes.c_char_p
    monkeypatch.setattr(products, "AVX512_CORES", (known(),))
    monkeypatch.setattr(products, "_mkl_lacks_avx512", lambda: True)
    products._openblas_threads.cache_clear()
    get_threads, set_threads = products._openblas_threads()
    before = get_threads()
    try:
        for number in (3, 2):
            monkeypatch.setattr(torch, "get_num_threads", lambda number=number: number)
            assert products.choose_product() is products.multiply_with_numpy
            assert get_threads() == number
    finally:
        set_threads(before)
        products._openblas_threads.cache_clear()
