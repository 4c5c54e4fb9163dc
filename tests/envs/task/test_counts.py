import numpy as np
import pytest

from muzero.layouts.counts.layout import MAX_ENTRIES, Counts, find_counts
from muzero.layouts.plain import from_plain, to_plain


def frames(*entries):
    return np.array([*entries, np.zeros(len(entries[0]))], np.float32).T


def test_each_entry_gets_its_own_unit_and_the_description_is_saved():
    found = find_counts(frames([0, 4, 8], [47 / 48, 1, 2 / 48], [-0.5, 0, 1], [0, 0, 0]))
    counts = Counts(**from_plain(to_plain(found)))
    np.testing.assert_allclose(counts.factors, [1, 48, 2, 1], rtol=1e-6)
    assert (counts.lowest.tolist(), counts.highest.tolist()) == ([0, 2, -1, 0], [8, 48, 2, 0])


@pytest.mark.parametrize(
    "entries",
    [
        [np.random.default_rng(0).random(500)],
        [[0.3, 0.71, 1.0]],
        [[0, 1, 50_000]],
        [[0, 1]] * (MAX_ENTRIES + 1),
    ],
)
def test_real_numbers_huge_counts_and_long_vectors_are_not_counts(entries):
    assert find_counts(frames(*entries)) is None
