"""Reads the best episode that a run on one fixed instance has played."""

from typing import Any

from muzero.checkpoint import Checkpoint
from muzero.evaluation.agent import KnownEpisode

RECORD_PART = "selfplay_state_record"
"""Holds the best episode of those workers of a fleet that have no part of their own."""


def best_episode(checkpoint: Checkpoint) -> KnownEpisode | None:
    """Returns the best episode of all self-play workers; None if their episodes differ."""
    games: list[dict[str, Any]] = []
    for part in checkpoint.parts:
        if part.startswith("selfplay_state"):
            state = checkpoint.json(part)
            games += state.get("groups", [state])  # a fleet's worker has several
    kept = [each["best_episode"] for each in games if "best_episode" in each]
    found = [(*each["best"], each["start"]) for each in kept if each["best"]]
    if not found:
        return None
    score, actions, start = max(found)
    return KnownEpisode(start, actions, score)
