"""What objectives and built-in losses can require, and what the learner builds them from."""

from collections.abc import Callable
from typing import NamedTuple

from muzero.config.learner import LearnerConfig
from muzero.learner.augment import Augmentation
from muzero.learner.averaging import WeightAverage
from muzero.network.base import MuZeroNetwork

NEXT_OBSERVATION = "next_observation"
"""Batches hold the observations of the unrolled steps, and the legal actions at the roots."""
TARGET_NETWORK = "target_network"
"""`Context.target` exists, whether or not the value targets bootstrap from it."""
AVERAGED_TARGET = "averaged_target"
"""The target network copies the averaged weights, if there are any."""
ORIGINAL_IMAGES = "original_images"
"""Observations are not shifted or scaled, so settings that would do so are rejected."""


class Context(NamedTuple):
    """The parts of a learner that its objective and losses may use."""

    network: MuZeroNetwork
    """The network that is trained."""
    config: LearnerConfig
    discount: float = 1.0
    """Discount per step (gamma)."""
    target: MuZeroNetwork | None = None
    """The target network, in eval mode and without gradients. It is updated in place."""
    average: WeightAverage | None = None
    augmentation: Augmentation | None = None
    progress: Callable[[], tuple[int, int]] = lambda: (0, 1)
    """Returns the learner step and the estimated last one, for schedules in `Objective.draw`."""
