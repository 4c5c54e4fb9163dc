"""Chess test positions in Extended Position Description (EPD), and an agent's grade at them."""

import re
from collections.abc import Sequence
from pathlib import Path
from typing import Any, NamedTuple

import pyspiel

from muzero.envs.open_spiel.games.chess_moves import parse_move
from muzero.envs.open_spiel.games.fen import state_from_fen, without_stale_rights
from muzero.evaluation.base import Player
from muzero.host.text_files import read_text

BATCH_SIZE = 16
"""A tree of 800 simulations takes tens of megabytes."""
_RECORD = re.compile(r"((?:\S+\s+){3}[^\s;]+(?:\s+[0-9]+){0,2})(?:\s+-(?![^\s;]))*(.*)")
"""Some suites have dashes in place of the move counters."""
_WORD = re.compile(r'"(?:[^"\\]|\\.)*"|\S+')
_GRADED = ("bm", "am")
_OPERATION = re.compile(r'(?:"(?:[^"\\]|\\.)*"|[^;])+')


class Problem(NamedTuple):
    """A position with known good moves."""

    name: str
    """Its `id`, or else its line."""
    fen: str
    solutions: frozenset[int]
    num_legal: int


def read_epd(path: Path, game: pyspiel.Game) -> list[Problem]:
    """Reads positions with best moves (`bm`) or moves to avoid (`am`).

    Raises:
        ValueError: The file cannot be read, is empty, or has an invalid line.
    """
    problems = []
    for number, line in enumerate(read_text(path).split("\n"), 1):
        line = line.strip("\ufeff\x1a").strip()
        if line and not line.startswith(("#", ";", "%")):
            try:
                problems.append(_problem(line, f"line {number}", game))
            except ValueError as error:
                raise ValueError(f"{path}, line {number}: {error}") from error
    if not problems:
        raise ValueError(f"{path} holds no EPD position")
    return problems


def _operations(text: str) -> dict[str, list[str]]:
    """Returns the operands by opcode. Raises ValueError if moves to grade would be lost."""
    operations: dict[str, list[str]] = {}
    for operation in _OPERATION.findall(text):
        opcode, *operands = _WORD.findall(operation) or [""]
        if hidden := next((word for word in operands if word in _GRADED), None):
            raise ValueError(
                f"{hidden} is inside the field {operation.strip()[:40]!r}; put a semicolon "
                "before it, or quotes around a comment"
            )
        name = opcode.lower()
        earlier = operations.get(name, []) if name in _GRADED else []
        operations[name] = earlier + operands
    return operations


def _problem(line: str, place: str, game: pyspiel.Game) -> Problem:
    record = _RECORD.fullmatch(line)
    fen, rest = record.groups() if record else (line, "")
    operations = _operations(rest)
    if "hmvc" in operations:
        fen = " ".join(fen.split()[:4] + operations["hmvc"])
    fen = without_stale_rights(fen)
    state = state_from_fen(game, fen)
    if state.is_terminal():
        raise ValueError("the game is over in this position; remove it")

    def actions(opcode: str) -> set[int]:
        found = set()
        for move in " ".join(operations.get(opcode, ())).replace(",", " ").split():
            if (action := parse_move(state, move)) is None:
                raise ValueError(f"the move {move[:20]!r} of {opcode} is illegal or ambiguous")
            found.add(action)
        return found

    best = actions("bm")
    avoided = actions("am")
    if not best and not avoided:
        raise ValueError("the position needs best moves or moves to avoid, as in bm Nf3; or am e4;")
    legal = state.legal_actions()
    name = " ".join(operations.get("id", ())).strip('"') or place
    return Problem(name, fen, frozenset(best or legal) - avoided, len(legal))


def grade(player: Player, problems: Sequence[Problem], game: pyspiel.Game) -> dict[str, Any]:
    """Returns the number of solved positions and the names of the others, as JSON types."""
    missed = []
    for start in range(0, len(problems), BATCH_SIZE):
        batch = problems[start : start + BATCH_SIZE]
        states = [state_from_fen(game, each.fen) for each in batch]
        actions = player.select(states, [0] * len(batch))
        missed += [
            x.name for x, move in zip(batch, actions, strict=True) if move not in x.solutions
        ]
    return {"solved": len(problems) - len(missed), "missed": missed}
