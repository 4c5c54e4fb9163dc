"""The stored form of policy targets: one probability per action, or only the likely actions.

Shapes: `n` positions, `T` size of a policy target, `K` stored actions, `W` stored width.
"""

import numpy as np
import numpy.typing as npt

from mcts.base import FloatArray
from mcts.jit import compiled


class PolicyFormat:
    """Converts policies `[n, T]` to and from `K` probabilities followed by their `K` actions.

    The conversion is exact for a policy with at most `K` possible actions. Of more, the most likely
    ones are kept and renormalized.

    Args:
        max_actions: `K`. Policies stay as they are if it is None, or if it would save nothing.
    """

    def __init__(self, size: int, max_actions: int | None = None) -> None:
        self.size = size
        self.width = size if max_actions is None else min(size, 2 * max_actions)
        self.is_sparse = self.width < size

    def pack(self, policy: npt.NDArray[np.floating]) -> FloatArray:
        """Returns the stored form `[n, W]` of policies, which may already have it."""
        if policy.shape[1] == self.width:
            return policy
        packed: FloatArray = _pack(np.ascontiguousarray(policy, np.float32), self.width // 2)
        return packed

    def unpack(self, stored: npt.NDArray[np.float32]) -> npt.NDArray[np.float32]:
        """Returns the policies `[..., T]` of `stored` `[..., W]`."""
        if not self.is_sparse:
            return stored
        probability, action = np.split(stored.reshape(-1, self.width), 2, axis=1)
        rows, entries = np.nonzero(probability)
        policy = np.zeros((len(probability), self.size), np.float32)
        policy[rows, action[rows, entries].astype(np.intp)] = probability[rows, entries]
        return policy.reshape(*stored.shape[:-1], self.size)


@compiled()
def _pack(policy: FloatArray, count: int) -> FloatArray:
    packed = np.zeros((len(policy), 2 * count), np.float32)
    for row in range(len(policy)):
        kept = packed[row, :count]
        num_possible = 0
        entry = 0  # a free one, or else the least likely
        for action, probability in enumerate(policy[row]):
            if probability == 0.0:
                continue
            num_possible += 1
            if not probability <= kept[entry]:  # NaN is kept, for the buffer to reject
                kept[entry] = probability
                packed[row, count + entry] = action
                entry = num_possible if num_possible < count else int(kept.argmin())
        if num_possible > count:
            kept /= kept.sum()
    return packed
