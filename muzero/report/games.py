"""Loads games from a run's latest evaluation for the report's game viewer."""

import json
import logging
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from muzero.config.environments import GymConfig
from muzero.config.schema import Config
from muzero.config.store import load_config

logger = logging.getLogger(__name__)

MOST_GAMES = 4
MOST_MOVES = 400
_OUTCOMES = ("lost", "undecided", "drawn", "won")


def games_of(run_dir: Path, learner_step: int) -> dict[str, Any] | None:
    """Return sample games from the evaluation at `learner_step` as JSON, or None if none exist.

    One game is chosen for each result. A position has a `board` (cells or text) or a `picture`, and
    the `move` played there. Single-player environments have the frames of one episode instead; see
    `muzero.evaluation.strip`.
    """
    folder = run_dir / "evaluation" / f"step_{learner_step:08d}"
    files = sorted(folder.glob("games_*.jsonl"))
    if not files:
        from muzero.evaluation.strip import STRIP  # deferred: imports the environments

        strip = run_dir / "evaluation" / STRIP
        return {"games": [json.loads(strip.read_text("utf-8"))]} if strip.is_file() else None
    chosen = [record for file in files for record in _one_of_each_result(file)][:MOST_GAMES]
    try:
        return _replay_all(load_config(run_dir), chosen)
    except ValueError as error:  # the user's game may be missing here, or may have changed
        logger.warning("The report shows no games: %s", error)
        return None


def _replay_all(config: Config, chosen: list[tuple[str, dict[str, Any]]]) -> dict[str, Any]:
    from muzero.envs.registry import make_game, make_reader  # deferred: imports the environments

    game = make_game(config.evaluation.environment(config.env))
    reader = make_reader(game)
    start = game.new_initial_state()
    if isinstance(config.env, GymConfig):
        start.apply_action(0)  # any seed
    board = reader.read(start)
    return {
        "style": board.style,
        "rows": board.rows,
        "columns": board.columns,
        "row_labels": board.row_labels,
        "column_labels": board.column_labels,
        "games": [{"title": title, **_replay(game, reader, record)} for title, record in chosen],
    }


def _one_of_each_result(file: Path) -> Iterator[tuple[str, dict[str, Any]]]:
    """Yield the first game of each result, starting with the loss as the most informative."""
    from muzero.evaluation.arena import GameRecord  # deferred: imports the environments

    opponent = file.stem.removeprefix("games_")
    first: dict[str, dict[str, Any]] = {}
    with file.open(encoding="utf-8") as lines:
        for line in lines:
            record = json.loads(line)
            first.setdefault(GameRecord.from_json(record).outcome, record)
            if len(first) == len(_OUTCOMES):
                break
    for outcome in sorted(first, key=_OUTCOMES.index):
        yield f"{outcome} against {opponent}", first[outcome]


def _replay(game: Any, reader: Any, record: dict[str, Any]) -> dict[str, Any]:
    state, positions = game.new_initial_state(), []
    seat = record["setup"]["first_seat"]
    movers = []
    num_opening = len(record["setup"]["opening"])
    for number, action in enumerate(record["actions"][:MOST_MOVES]):
        if not state.is_chance_node():
            movers.append(state.current_player())
            who = "agent" if movers[-1] == seat else "opponent"
            board = reader.read(state)
            positions.append(
                {
                    "board": _cells(board),
                    "who": "opening" if number < num_opening else who,
                    "move": reader.describe(state, board, action).name,
                }
            )
        state.apply_action(action)
    positions.append({"board": _cells(reader.read(state)), "who": "", "move": ""})
    ending = "the game was truncated" if record["cut"] else "the end"
    if len(record["actions"]) > MOST_MOVES:
        ending = "the rest of the game is not shown"
    return {
        "seat": seat,
        "moves_first": movers[:1] == [seat],
        "ending": ending,
        "positions": positions,
    }


def _cells(board: Any) -> Any:
    """Return the cells as `[token, player]` pairs, or the position's text if it has no grid."""
    if not board.cells:
        return board.text
    return [cell and [cell.token, cell.player] for cell in board.cells]
