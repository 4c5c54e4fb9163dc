"""Sum tree for sampling in proportion to weights.

Node 1 is the root, node `j` has children `2j` and `2j + 1`, and leaf `i` is node `P + i`. A node is
always recomputed from its children rather than updated by a difference, so rounding errors cannot
accumulate.

Shapes: `C` items, `P` leaves (`C` rounded up to a power of two), `B` samples.
"""

import numpy as np
import numpy.typing as npt

from mcts.jit import compiled

IndexArray = npt.NDArray[np.int64]
WeightArray = npt.NDArray[np.float64]


@compiled()
def _assign(tree, index, weight):  # type: ignore[no-untyped-def]
    """Set leaves `index` `[n]` to `weight` `[n]` and update their ancestors.

    For duplicate indices, the last one wins. Consecutive indices, as in a new segment, quantile
    ancestors: a run of `m` leaves takes about `m` additions instead of `m` paths to the root.
    """
    num_leaves, count = tree.shape[0] // 2, index.shape[0]
    for i in range(count):
        tree[num_leaves + index[i]] = weight[i]
    begin = 0
    while begin < count:
        end = begin + 1
        while end < count and index[end] == index[end - 1] + 1:
            end += 1
        low = (num_leaves + index[begin]) // 2
        high = (num_leaves + index[end - 1]) // 2
        while low > 0:
            for node in range(low, high + 1):
                tree[node] = tree[2 * node] + tree[2 * node + 1]
            low //= 2
            high //= 2
        begin = end


@compiled()
def _build(tree):  # type: ignore[no-untyped-def]
    """Compute all sums from the leaves."""
    for node in range(tree.shape[0] // 2 - 1, 0, -1):
        tree[node] = tree[2 * node] + tree[2 * node + 1]


@compiled()
def _find(tree, mass):  # type: ignore[no-untyped-def]
    """Return the leaves `[B]` at which the cumulative weight first exceeds `mass` `[B]`."""
    num_leaves = tree.shape[0] // 2
    found = np.empty(mass.shape[0], np.int64)
    for i in range(mass.shape[0]):
        left_over, node = mass[i], 1
        while node < num_leaves:
            node *= 2
            # Rounding may push the mass past the last weight, so never enter an empty subtree.
            if left_over >= tree[node] and tree[node + 1] > 0.0:
                left_over -= tree[node]
                node += 1
        found[i] = node - num_leaves
    return found


def bytes_for(capacity: int) -> int:
    """Return the size in bytes of a tree with `capacity` items."""
    return 16 * _num_leaves(capacity)


def _num_leaves(capacity: int) -> int:
    return 1 << max(1, (capacity - 1).bit_length())


class SumTree:
    """Non-negative weights of `C` items, with O(log C) time per sample."""

    def __init__(self, capacity: int) -> None:
        """Create `capacity` items of weight 0."""
        self.capacity = capacity
        self._num_leaves = _num_leaves(capacity)
        self._tree: WeightArray = np.zeros(2 * self._num_leaves)
        self._tree.fill(0.0)  # touch the pages now rather than during training

    @property
    def total(self) -> float:
        """Sum of all weights."""
        return float(self._tree[1])

    @property
    def weights(self) -> WeightArray:
        """`[C]` view of the weights. Do not modify it."""
        return self._tree[self._num_leaves : self._num_leaves + self.capacity]

    @property
    def bytes(self) -> int:
        """Size of the tree in bytes."""
        return self._tree.nbytes

    def set(self, index: IndexArray, weight: WeightArray) -> None:
        """Set the weights of items `index` `[n]`. For duplicate indices, the last one wins."""
        _assign(self._tree, index, weight)

    def load(self, weights: WeightArray) -> None:
        """Set the first `len(weights)` items to `weights` and all others to 0."""
        self._tree.fill(0.0)
        self._tree[self._num_leaves : self._num_leaves + len(weights)] = weights
        _build(self._tree)

    def sample(self, batch_size: int, rng: np.random.Generator) -> IndexArray:
        """Sample `B` items with replacement, each with probability `weight / total`.

        Sampling is stratified (PER, appendix B.2.1): one item comes from each of `B` equal parts of
        the total weight. This gives the same probabilities as independent samples, with less
        variance. Items of weight 0 are never sampled.

        Raises:
            ValueError: If all weights are 0.
        """
        if self.total <= 0.0:
            raise ValueError("there is nothing to sample: all weights are 0")
        quantile = (np.arange(batch_size) + rng.random(batch_size)) / batch_size
        found: IndexArray = _find(self._tree, quantile * self.total)
        return found
