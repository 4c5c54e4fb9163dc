"""The matrix multiplication of the kernels is exact."""

from itertools import product

import numpy as np
import pytest

from muzero.accel.training.panel_products import multiply_with_tiles

LAYOUTS = (np.ascontiguousarray, np.asfortranarray, lambda x: np.repeat(x, 2, axis=1)[:, ::2])


def test_products_are_exact_for_any_shape_and_layout_and_touch_nothing_else():
    rng = np.random.default_rng(0)
    for rows, depth, width in product((1, 12, 29), (1, 128, 261), (1, 15, 32, 97)):
        # Sums of small integers are exact in any order.
        a, b = rng.integers(-9, 10, (rows, depth)), rng.integers(-9, 10, (depth, width))
        for left, right in product(LAYOUTS, repeat=2):
            room = np.full((rows + 2, width), np.nan, np.float32)
            multiply_with_tiles(left(a.astype(np.float32)), right(b.astype(np.float32)), room[1:-1])
            np.testing.assert_array_equal(room[1:-1], a @ b)
            assert np.isnan(room[[0, -1]]).all()


@pytest.mark.parametrize("shapes", [((2, 3), (4, 5), (2, 5)), ((2, 3), (3, 5), (2, 4))])
def test_tiles_reject_mismatched_shapes(shapes):
    with pytest.raises(ValueError, match="do not fit"):
        multiply_with_tiles(*(np.zeros(shape, np.float32) for shape in shapes))
