"""The saved description of a layout that a custom network defines."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class CustomLayout:
    """What the replay buffer, which cannot build the network, has to know about its states."""

    size: int
    """The number of float32 entries in a state."""
