"""Translates the settings that selected a model or a convention under another name.

Each function changes a section that has its stored defaults, unless it has `compatibility` already.
"""

import json
from collections.abc import Mapping
from typing import Any

WITHOUT_INTERFACE = ("float_booleans", "joint_masks")
"""The conventions of Gymnasium runs that saved no interface."""


def translate_env(env: dict[str, Any]) -> None:
    """Turns the conventions that a Gymnasium run was trained with into flags."""
    if env.get("kind") != "gym" or "compatibility" in env:
        return
    flags = []
    if env.pop("preprocessing", "dtype") == "dtype":
        flags.append("scales_by_dtype")
    if env["channels"] == "auto":
        env["channels"] = "detect"
        flags.append("few_channels")
    if env["interface"] is None:
        flags += WITHOUT_INTERFACE
    env["compatibility"] = flags


def translate_network(network: dict[str, Any], env: Mapping[str, Any]) -> None:
    """Names the encoder and the transition that widths and switches selected."""
    if "compatibility" in network:
        return
    is_relative = network.pop("relative_scales", None)
    is_absolute = network.get("action_values") and not is_relative
    network["compatibility"] = ["absolute_scales"] if is_absolute else []

    if network["transition"] is None:
        network["transition"] = _transition(network)
    if network.get("kind") == "mlp":
        network["encoder"] = _encoder(network, env)
        network.pop("global_pooling", None)
        network.pop("frame_differences", None)
    network["encoder"] = network["encoder"] or "auto"


def _transition(network: Mapping[str, Any]) -> str:
    if network.get("transition_size"):
        return "frames"
    return "codes" if network["num_chance_codes"] else "latent"


def _encoder(network: Mapping[str, Any], env: Mapping[str, Any]) -> Any:
    if network["encoder"] not in (None, "auto"):
        return network["encoder"]
    if network.get("global_pooling"):
        return "grid"
    if network["num_channels"] or (network["transition"] != "changes" and _has_image_part(env)):
        return "motion" if network.get("frame_differences") else "conv"
    # A memory has always read images with convolutions, as it does with `auto`.
    return network["encoder"] or ("flat" if network["memory"] == "none" else "auto")


def _has_image_part(env: Mapping[str, Any]) -> bool:
    """Returns whether an observation keeps an image apart from its other parts."""
    try:
        parts = json.loads(env["interface"])["spec"]["observation_parts"]
        return env["structured_observations"] and any(len(part[1]) == 3 for part in parts)
    except ValueError, TypeError, LookupError:  # it has no parts, or its reader reports damage
        return False
