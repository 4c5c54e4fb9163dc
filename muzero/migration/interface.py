"""Migrates `env.interface`, the saved description of a network's inputs and outputs."""

import json
from collections.abc import Mapping
from typing import Any

_LAYOUT_FIELDS: dict[str, dict[str, Any]] = {
    "board": {
        "has_chance": False,
        "soft_ends": False,
        "counts_passes": False,
        "pays_only_at_end": False,
        "counter_steps": None,
        "pieces": None,
        "conditions": None,
        "pools_numbers": False,
        "destinations": None,
    },
    "counts": {
        "has_chance": False,
        "soft_ends": False,
        "partners": None,
        "signs": None,
        "is_real": None,
        "gates_inputs": False,
        "shares_sides": False,
    },
    "sprites": {"avatar_colour": -1},
    "table": {"units": None},
}
"""The fields that a layout of version 0 may lack, with the values that it behaved as."""


def migrate_interface(env: Mapping[str, Any], version: int, *, has_rules: bool = False) -> Any:
    """Returns `env.interface` as this release would have saved it, given the section `env`.

    Args:
        has_rules: Whether the run searches with the rules.
    """
    text = env["interface"]
    if version > 0 or not isinstance(text, str):
        return text
    try:
        entries = _from_version_0(json.loads(text), has_seats=env["seats"])
    except (ValueError, TypeError, AttributeError):
        return text  # whatever reads a damaged description reports it, with the remedy
    if has_rules and env["kind"] == "gym":  # nothing tested its copies for hidden information
        entries["may_see_secrets"] = True
    # Key names are user text, and OmegaConf would resolve `${...}` in them.
    return json.dumps(entries).replace("$", "\\u0024")


def _from_version_0(saved: dict[str, Any], *, has_seats: bool) -> dict[str, Any]:
    entries = {"layout" if name == "board_game" else name: each for name, each in saved.items()}
    for name, fields in entries.get("layout", {}).items():
        for field, value in _LAYOUT_FIELDS.get(name, {}).items():
            fields.setdefault(field, value)

    if has_seats:
        entries.setdefault("standardizes", False)
        if "steps_per_round" not in entries:
            entries |= {"steps_per_round": 1, "counts_moves": True}
    return entries
