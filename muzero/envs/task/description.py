"""The description of a task, from which a new run chooses its algorithm and settings."""

import difflib
import math
from collections.abc import Mapping
from dataclasses import dataclass, field, fields
from typing import Any

import numpy as np

from muzero.config.checks.single import field_problems
from muzero.config.limits import AT_LEAST_0, AT_LEAST_1, FRACTION, limited
from muzero.envs.symmetry import Symmetries
from muzero.layouts.base import BaseLayout, Hypothesis
from muzero.layouts.plain import to_plain
from muzero.layouts.registry import all_layouts, as_entry

METADATA_KEY = "muzero"
DECLARED = "declared by the environment"
"""The evidence for a property that `metadata["muzero"]` gives."""
VERIFIED = "rewards_verified"
"""The entry of `metadata["muzero"]` with which a game skips the tests of `check_rewards`."""
MOST_SURPRISES = 0.03
"""With a higher `surprise_rate`, the model cannot be exact."""


@dataclass(frozen=True, kw_only=True)
class Properties:
    """What the spaces do not say about a task. Rewards are in the environment's own units."""

    layout: str = "none"
    """The name of the layout in which `algorithm=muzero` reads an observation."""
    has_chance: bool = False
    """Whether an action can have different outcomes at one observation."""
    has_hidden_information: bool = False
    """Whether a copy knows more than the player to move. It is tested only in a two-player game,
    and for a search with the rules."""
    surprise_rate: float = limited(0.0, FRACTION)
    """Fraction of the moves in which hidden state or chance moves an object of a grid."""
    num_frames: int = limited(1, AT_LEAST_1)
    """Consecutive observations that reveal the state."""
    has_path_rewards: bool = False
    """Whether the last reward depends on earlier moves that the observation does not show."""
    has_illegal_actions: bool = False
    terminates: bool = False
    """Whether an episode can end before its time limit."""
    always_terminates: bool = False
    longest_episode: int = limited(0, AT_LEAST_0)
    largest_reward: float = limited(0.0, AT_LEAST_0)
    mean_reward: float = limited(0.0, AT_LEAST_0)
    largest_return: float = limited(0.0, AT_LEAST_0)
    """These three are absolute values of random play. The return has the run's discount."""
    idle_reward: float | None = None
    """What every loop earns per move. None unless loops exist and waiting never pays."""
    game_length: float = limited(1.0, AT_LEAST_1)
    branching_factor: float = limited(0.0, AT_LEAST_0)
    """These two are means over random games of two players."""


@dataclass(frozen=True, kw_only=True)
class TaskDescription(Properties):
    """The properties of a task, with their evidence and the conversion of its observations."""

    evidence: Mapping[str, str] = field(default_factory=dict)
    """Why a property has its value, where that is not obvious."""
    num_steps: int = 0
    """Random moves from which the properties were measured."""
    has_finished: bool = True
    """Whether those included a whole episode."""
    draws_random_numbers: bool = False
    """Whether a move on a grid did, which suggests chance even if no position was repeated."""
    num_players: int = 1
    pays_outcomes: bool = False
    """Whether the only rewards were one amount for a win and its negative for a loss."""
    found: BaseLayout | None = None
    hypothesis: Hypothesis | None = None
    """Set if random play leaves a choice between two layouts, of which `found` is the likelier."""
    misfits: tuple[str, ...] = ()
    """Without a layout, why each that was tried does not fit."""
    symmetries: Symmetries | None = None
    """Verified symmetries, if the environment has none of its own."""
    changes_regions: bool = False
    """Whether connected squares with equal content change together, as a captured group does."""
    fallbacks: tuple[str, ...] = ()
    """What the layout does without, each with its cause and its remedy."""

    def properties(self) -> dict[str, Any]:
        """Returns the `Properties` as JSON types."""
        return {each.name: getattr(self, each.name) for each in fields(Properties)}

    def entry(self) -> dict[str, Any]:
        """Returns the layout and the symmetries in the form that `env.interface` saves."""
        entry = as_entry(self.found) if self.found else {}
        return entry | ({"symmetries": to_plain(self.symmetries)} if self.symmetries else {})

    def lines(self) -> list[str]:
        """Returns one line of text for each property."""
        lines = []
        for name, value in self.properties().items():
            if self.num_players == 1 and name in ("game_length", "branching_factor"):
                continue
            if self.num_players == 1 and name == "has_hidden_information" and not value:
                continue  # it may be untested
            text = f"{value:.3g}" if isinstance(value, float) else str(value)
            source = f" ({self.evidence[name]})" if name in self.evidence else ""
            lines.append(f"{name}: {text}{source}")
        return lines


def merged_declarations(name: str, owners: list[Any]) -> dict[str, Any]:
    """Merges the declarations of an environment and its wrappers. The outermost wins.

    Raises:
        ValueError: A declaration is not a dict.
    """
    declared: dict[str, Any] = {}
    for owner in reversed(owners):
        metadata = getattr(owner, "metadata", None) or {}
        own = metadata.get(METADATA_KEY, {})
        if not isinstance(own, Mapping):
            known = ", ".join(each.name for each in fields(Properties))
            raise ValueError(
                f'{name}: metadata["{METADATA_KEY}"] is {own!r}; make it a dict with any of {known}'
            )
        declared |= own
    return declared


def declared_properties(name: str, entries: Mapping[str, Any]) -> dict[str, Any]:
    """Returns the `Properties` in the declaration of the environment `name`.

    Raises:
        ValueError: An entry does not exist, or a property has an invalid value.
    """
    where = f'{name}: metadata["muzero"]'
    types: dict[str, Any] = {each.name: each.type for each in fields(Properties)}
    layouts = all_layouts(BaseLayout)
    others = [VERIFIED, *(each.declarable for each in layouts.values() if each.declarable)]
    declared = {key: value for key, value in entries.items() if key not in others}
    if declared.keys() - types.keys():
        known = ", ".join([*types, *others])
        raise ValueError(f"{where} is {declared!r}; make it a dict with any of {known}")

    values = {}
    for key, given in declared.items():
        value = given.item() if isinstance(given, np.generic) else given
        if type(value) is int and isinstance(0.0, types[key]):
            value = float(value)
        has_type = isinstance(value, types[key]) and isinstance(value, bool) == (types[key] is bool)
        if not has_type or (isinstance(value, float) and not math.isfinite(value)):
            wanted = getattr(types[key], "__name__", "float or None").replace(
                "float", "finite float"
            )
            raise ValueError(f"{where}: {key} is {given!r}; give it the type {wanted}")
        values[key] = value
    if values.get("layout", "none") not in (names := [*layouts, "none"]):
        near = difflib.get_close_matches(values["layout"], names, n=1)
        hint = f"; did you mean {near[0]}?" if near else ""
        raise ValueError(
            f"{where}: layout is {values['layout']!r}; it must be one of {', '.join(names)}{hint}"
        )
    if problems := list(field_problems(Properties(**values))):
        raise ValueError(f"{where}: {problems[0]}")
    return values
