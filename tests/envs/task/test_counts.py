import numpy as np
import pytest

from muzero.layouts.counts.layout import REAL_STEPS, Counts, find_counts
from muzero.layouts.plain import from_plain, to_plain


def frames(*entries):
    return np.array(entries, np.float32).T


def test_each_entry_gets_its_own_unit_and_the_description_is_saved():
    found = find_counts(frames([0, 4, 8], [47 / 48, 1, 2 / 48], [-0.5, 0, 1], [0, 0, 0]))
    counts = Counts(**from_plain(to_plain(found)))
    np.testing.assert_allclose(counts.factors, [1, 48, 2, 1], rtol=1e-6)
    assert (counts.lowest.tolist(), counts.highest.tolist()) == ([0, 2, -1, 0], [8, 48, 2, 0])


@pytest.mark.parametrize(
    "values", [np.random.default_rng(0).random(500), [0.3, 0.71, 1.0], [0, 1, 50_000]]
)
def test_real_numbers_and_huge_counts_are_read_in_steps_of_their_range(values):
    counts = find_counts(frames(values))
    assert counts.is_real.tolist() == [True]
    assert counts.highest.tolist() == [REAL_STEPS]


def test_a_long_vector_is_counts():
    assert find_counts(frames(*[[0, 1]] * 5_000)).highest.tolist() == [1] * 5_000
