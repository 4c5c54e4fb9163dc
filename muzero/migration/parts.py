"""Migrates the parts of a checkpoint: fills in the fields that version 0 may lack.

A field that a checkpoint lacks because its run had a feature switched off is not filled in here.
A resume can enable that feature in any version, so the component itself has the default.
"""

import json
import re
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import numpy as np
import numpy.typing as npt

Arrays = dict[str, npt.NDArray[Any]]
Json = dict[str, Any]

_AS_POLICY, _UNKNOWN = 0.0, -1.0
"""The sentinels of the column `behaviour`."""
_COUNTS = {"expired": 0, "used_up": 0}
_IMAGINED = {
    "imagined_fields": ["state", "legal", "policy", "value", "weight"],
    "imagined_trust": 0.0,
    "imagined_credit": 0.0,
}


def migrate_part(
    name: str, part: dict[str, Any], version: int, settings: Mapping[str, Any], checkpoint: Path
) -> dict[str, Any]:
    """Returns a part of arrays or JSON as this release would have saved it.

    Args:
        version: The version of the checkpoint's settings.
        settings: Those settings, after their migration.
        checkpoint: The checkpoint's directory.
    """
    if version > 0 or not part:
        return part
    match re.sub(r"_\d+$", "", name):  # a fleet numbers the parts of its shards and workers
        case "replay":
            return replay_columns(part)
        case "replay_state" if "replay" in part:  # of a fleet's shard
            replay = replay_state(part["replay"], settings["replay"] | {"min_size": 1})
            return part | {"replay": replay, "reanalyze": _reanalyze(part["reanalyze"])}
        case "replay_state":
            return replay_state(part, settings["replay"])
        case "selfplay":
            return _unfinished_episodes(part)
        case "selfplay_state" if "groups" in part:  # of a fleet's worker
            return part | {"groups": [_games(group) for group in part["groups"]]}
        case "selfplay_state":
            return _games(part)
        case "state" if "leasing" in part:
            return _fleet_state(part, settings, checkpoint)
        case "state":
            return _local_state(part, checkpoint)
    return part


def segment_columns(arrays: Arrays) -> Arrays:
    """Completes positions that have not been in a replay buffer, such as those of an insert log.

    Every non-zero policy was a target, and the actions count as sampled from it.
    """
    if "policy" not in arrays:
        return arrays
    policy, added = arrays["policy"], {}
    if "has_policy" not in arrays:
        added["has_policy"] = np.asarray(policy.any(axis=-1))
    if "behaviour" not in arrays:
        added["behaviour"] = np.full(policy.shape[:-1], _AS_POLICY, np.float32)
    if "info" not in arrays:
        added["info"] = np.zeros((*policy.shape[:-1], 0), np.float32)
    return arrays | added


def replay_columns(arrays: Arrays) -> Arrays:
    """Completes the arrays of a replay buffer."""
    if "root_value" not in arrays:  # only another array was read
        return arrays
    # Reanalyze may have replaced the policies from which the actions were sampled.
    unknown = np.full_like(arrays["root_value"], _UNKNOWN)
    return segment_columns({"behaviour": unknown, "move_value": arrays["root_value"]} | arrays)


def replay_state(state: Json, replay: Mapping[str, Any]) -> Json:
    """Completes the JSON of a replay buffer, given the section `replay` of its settings."""
    imagined = _IMAGINED if "num_imagined" in state else {}
    counts, limiter = _COUNTS | state["counts"], _limiter(state["limiter"], replay)
    return imagined | state | {"counts": counts, "limiter": limiter}


def _limiter(state: Json, replay: Mapping[str, Any]) -> Json:
    saved_with = {name: replay[name] for name in ("samples_per_insert", "min_size")}
    return {"unowed_inserts": 0, "credit": 0.0} | saved_with | state


def _reanalyze(state: Json | None) -> Json | None:
    if state is None or len(state["sums"]) > 4:
        return state
    # There was one count of batches, since every batch had new policies.
    return state | {"sums": [*state["sums"], state["sums"][-1]]}


def _unfinished_episodes(arrays: Arrays) -> Arrays:
    """Completes the arrays of self-play. In a fleet, names start with a group, as in `0/`."""
    groups: dict[str, Arrays] = {}
    for key, array in arrays.items():
        name = re.sub(r"^\d+/", "", key)
        groups.setdefault(key.removesuffix(name), {})[name] = array
    return {
        prefix + name: array
        for prefix, group in groups.items()
        for name, array in (_seats(group) if "open" in group else segment_columns(group)).items()
    }


def _seats(arrays: Arrays) -> Arrays:
    """Completes the arrays of games with seats, in which no seat used to wait after it had left."""
    shape = arrays["open"].shape
    nobody = {name: np.zeros(shape, np.bool_) for name in ("has_left", "has_moved")}
    return {"weights": np.ones(shape, np.float32), **nobody, **arrays}


def _games(state: Json) -> Json:
    sums = state.get("sums", {})
    if "searches" not in sums:
        return state
    return state | {"sums": {"full_searches": sums["searches"]} | sums}  # there were no fast ones


def _local_state(state: Json, checkpoint: Path) -> Json:
    completed = {"gatekeeper": None, "judges": False} | _evaluations(state, checkpoint)
    return completed | {"reanalyze": _reanalyze(state["reanalyze"])}


def _fleet_state(state: Json, settings: Mapping[str, Any], checkpoint: Path) -> Json:
    limiter = _limiter(state["leasing"]["limiter"], settings["replay"])
    saver = _evaluations(state["saver"], checkpoint)
    return state | {"leasing": state["leasing"] | {"limiter": limiter}, "saver": saver}


def _evaluations(state: Json, checkpoint: Path) -> Json:
    state = {"best_objective": state.get("best")} | state
    if "evaluations_due" in state:
        return state
    # The result of the checkpoint's own weights arrived later, and may have made it the best.
    best = _best_step(checkpoint.parent)
    return state | {"evaluations_due": [best] if best > state["evaluated_step"] else []}


def _best_step(checkpoints: Path) -> int:
    """Returns the step that is marked as the best, or -1. The run itself reports a damaged mark."""
    try:
        step = int(json.loads((checkpoints / "BEST.json").read_bytes())["step"])
    except OSError, ValueError, LookupError, TypeError:
        return -1
    return step if (checkpoints / f"step_{step:08d}").is_dir() else -1
