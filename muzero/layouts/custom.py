"""What the package knows of a user's layout without importing the user's code."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from muzero.layouts.base import Layout

if TYPE_CHECKING:
    from muzero.config.networks import NetworkConfig


@dataclass(frozen=True)
class CustomLayout(Layout):
    """Stands for the `Layout` or the `ScalarNetwork` that `network.target` names."""

    name = "custom"

    size: int = 0
    has_binary_states: bool = False
    fields: dict[str, Any] | None = None
    """The result of the user's `Layout.to_plain`; None for a network."""

    def to_plain(self) -> dict[str, Any]:
        """Returns the fields, which are JSON types."""
        return {"size": self.size} if self.fields is None else dict(vars(self))

    @classmethod
    def from_plain(cls, plain: dict[str, Any]) -> CustomLayout:
        """Reverses `to_plain`."""
        return cls(**plain)

    @classmethod
    def has_network(cls, network: NetworkConfig) -> bool:
        """Returns whether a custom class predicts changes."""
        return (network.kind, network.transition) == (cls.name, "changes")
