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
        "weighs_risks": False,
    },
    "counts": {
        "has_chance": False,
        "soft_ends": False,
        "partners": None,
        "signs": None,
        "is_real": None,
        "gates_inputs": False,
        "shares_sides": False,
        "shows_player": True,
        "action_factors": [],
        "is_bounded": False,
        "weighs_risks": False,
    },
    "sprites": {"avatar_colour": -1, "patch_channels": 0},
    "table": {"units": None},
}
"""The fields that a layout of version 0 may lack, with the values that it behaved as."""


def migrate_interface(
    env: Mapping[str, Any], version: int, *, has_rules: bool = False, patch_channels: int = 0
) -> Any:
    """Returns `env.interface` as this release would have saved it, given the section `env`.

    Args:
        has_rules: Whether the run searches with the rules.
        patch_channels: The removed setting `network.view_channels`, which is now in the layout.
    """
    text = env["interface"]
    if not isinstance(text, str):
        return text
    try:
        entries = json.loads(text)
        _translate_settings(entries.get("settings", {}))
        if version == 0:
            entries = _from_version_0(entries, has_seats=env["seats"])
        if patch_channels:
            entries["layout"]["sprites"]["patch_channels"] = patch_channels
    except ValueError, TypeError, AttributeError, KeyError:
        return text  # whatever reads a damaged description reports it, with the remedy
    # Nothing tested its copies for hidden information.
    if version == 0 and has_rules and env["kind"] == "gym":
        entries["may_see_secrets"] = True
    # Key names are user text, and OmegaConf would resolve `${...}` in them.
    return json.dumps(entries).replace("$", "\\u0024")


def _translate_settings(settings: dict[str, Any]) -> None:
    """Keeps the interface's record of the settings in line with `translate_env`."""
    settings.pop("env.preprocessing", None)
    if settings.get("env.channels") == "auto":
        settings["env.channels"] = "detect"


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
