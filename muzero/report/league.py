"""League standings for the report, read from the files of `muzero.selfplay.league_folder`."""

import json
from pathlib import Path
from typing import Any

from muzero.config.league import league_folder
from muzero.config.schema import Config
from muzero.config.store import load_config

HEADER = (
    "player",
    "role",
    "snapshots",
    "games",
    "points per game",
    "hardest opponent",
    "points against hardest",
)


def league_of(run_dir: Path, config: Config | None = None) -> list[list[str]]:
    """Return a table row under `HEADER` for each learning player; empty without a league.

    Players of other runs are included. Older games decay, so the game count is an effective count.

    Args:
        config: The run's, if it has been loaded already.
    """
    if not (run_dir / "config.yaml").is_file():
        return []
    folder = league_folder((config or load_config(run_dir)).league, run_dir)
    if folder is None:
        return []
    rows = []
    for card in sorted(folder.glob("*/player.json")):
        role = (_read(card) or {}).get("role", "unknown")
        copies = sum(path.stem.isdecimal() for path in card.parent.glob("*.safetensors"))
        rows.append([card.parent.name, role, f"{copies}", *_standing(_scores(card.parent))])
    return rows


def _standing(scores: dict[str, tuple[float, float]]) -> list[str]:
    """Return the last four cells of a row, given the games and points per opponent."""
    games = sum(each[0] for each in scores.values())
    if games == 0:
        return ["0", "-", "-", "-"]
    rates = {name: points / played for name, (played, points) in scores.items() if played > 0}
    hardest = min(rates, key=lambda name: rates[name])
    mean = sum(points for _, points in scores.values()) / games
    return [f"{games:,.0f}", f"{mean:.1%}", hardest, f"{rates[hardest]:.1%}"]


def _scores(folder: Path) -> dict[str, tuple[float, float]]:
    """Sum the scores recorded by all of a player's self-play processes."""
    total: dict[str, tuple[float, float]] = {}
    for path in folder.glob("scores_*.json"):
        for name, (games, points) in (_read(path) or {}).items():
            known = total.get(name, (0.0, 0.0))
            total[name] = known[0] + games, known[1] + points
    return total


def _read(path: Path) -> dict[str, Any] | None:
    """Read another run's JSON file. Return None if it is missing or damaged."""
    try:
        content = json.loads(path.read_bytes())
    except OSError, ValueError:
        return None
    return content if isinstance(content, dict) else None
