"""Export of chess games in Portable Game Notation (PGN)."""

import re
import textwrap
from collections.abc import Sequence
from pathlib import Path

import pyspiel

from muzero.envs.open_spiel.games.chess_moves import WHITE, is_chess
from muzero.evaluation.arena import GameRecord, save_games

_LINE_WIDTH = 79


def to_pgn(record: GameRecord, game: pyspiel.Game, *, names: tuple[str, str]) -> str:
    """Returns a game with the seven standard tags. A truncated one has the result `*`.

    Args:
        names: Names of the match's first and second player.

    Raises:
        ValueError: `game` is not chess.
    """
    if not is_chess(game):
        raise ValueError(f"format=pgn only supports chess, but the game is {game}; use format=text")
    white, black = names if record.setup.first_seat == WHITE else names[::-1]
    tags = {
        "Event": "muzero-trainer match",
        "Site": "?",
        "Date": "????.??.??",
        "Round": "-",
        "White": white,
        "Black": black,
        "Result": _result(record),
    }
    header = "".join(f'[{name} "{_escaped(value)}"]\n' for name, value in tags.items())

    words = []
    state = game.new_initial_state()
    for ply, action in enumerate(record.actions):
        if ply % 2 == 0:
            words.append(f"{ply // 2 + 1}.")
        words.append(state.action_to_string(action))
        if ply + 1 == len(record.setup.opening):
            words.append("{end of the random opening}")
        state.apply_action(action)
    moves = textwrap.fill(" ".join([*words, tags["Result"]]), _LINE_WIDTH, break_on_hyphens=False)
    return f"{header}\n{moves}\n"


def write_pgn(
    path: Path, records: Sequence[GameRecord], game: pyspiel.Game, *, names: tuple[str, str]
) -> None:
    """Saves a match at `path`, with its suffix replaced by `.pgn`."""
    text = "".join(f"{to_pgn(record, game, names=names)}\n" for record in records)
    save_games(path.with_suffix(".pgn"), text)


def _result(record: GameRecord) -> str:
    if record.cut:
        return "*"
    if record.score == 0.0:
        return "1/2-1/2"
    return "1-0" if (record.score > 0.0) == (record.setup.first_seat == WHITE) else "0-1"


def _escaped(text: str) -> str:
    return re.sub(r'(["\\])', r"\\\1", " ".join(text.split()))
