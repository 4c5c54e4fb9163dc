"""Reads SGF records of Go, Othello and Hex."""

import re
from collections.abc import Iterator
from itertools import product, zip_longest
from pathlib import Path
from typing import Any

from muzero.data.accounting import Cause, Change, InvalidRecord, RecordError
from muzero.data.board_game import BoardGame, Playthrough
from muzero.data.episode import Episode
from muzero.data.go_scores import parse_komi, parse_result
from muzero.data.sgf_collection import Node, SgfGame, read_collection
from muzero.envs.open_spiel.games.go_scoring import stones_of

_GAMES = {"1": "go", "2": "othello", "11": "hex"}
_DEFAULT_SIZES = {"go": "19", "othello": "8", "hex": "11"}
_OTHELLO_START = [{28, 35}, {27, 36}]
_COLOURS = ("B", "W")
_ENDINGS = ("resign", "forfeit")
_SETUP = ("AB", "AW", "AE")
_PLAUSIBLE_KOMI_CHANGE = 15.0
"""A larger difference suggests an unknown unit, for which a tolerance would reverse results."""


def read_sgf(
    path: Path, game: BoardGame, komi_tolerance: float
) -> Iterator[Episode | InvalidRecord]:
    """Yields the main line of each game in a file.

    Raises:
        ValueError: The file cannot be read, or SGF is not supported for the run's game.
    """
    if game.notation is None:
        raise ValueError(
            f"{path}: SGF is supported for go, othello and hex, but the run's game is {game.name}; "
            "choose that game with env=..., or use move lists"
        )
    reader = _Reader(game, komi_tolerance)
    for record in read_collection(path):
        if isinstance(record, InvalidRecord):
            yield record
            continue
        try:
            yield reader.episode(record)
        except ValueError as error:
            yield InvalidRecord.from_error(record.where, error)


class _Reader:
    """Converts the main line of a game. Methods raise ValueError if it does not fit the run."""

    def __init__(self, game: BoardGame, komi_tolerance: float) -> None:
        assert game.notation is not None
        self._game, self._notation, self._komi_tolerance = game, game.notation, komi_tolerance

    def episode(self, record: SgfGame) -> Episode:
        nodes = record.nodes
        self._check_board(nodes)
        stones, moves = self._split(nodes)
        played = Playthrough(self._game, self._position(stones, moves))
        outcome = self._outcome(nodes, any(stones), played.changes)
        if record.has_variations:
            played.changes.add(Change.VARIATIONS)
        for number, (colour, move) in enumerate(moves, 1):
            if move in _ENDINGS:
                if outcome not in (None, (-1, 1)[colour]):
                    played.changes.add(Change.RESULT_OVERRULED)
                if number < len(moves):
                    played.changes.add(Change.AFTER_RESIGNATION)
                outcome = (-1, 1)[colour]
                break
            try:
                if move != "swap-sides":  # the players change, and the board does not
                    played.play_point(self._action(move), colour)
            except ValueError as error:
                raise ValueError(f"move {number}, {_COLOURS[colour]}[{move}]: {error}") from error
        return played.episode(record.where, outcome)

    def _check_board(self, nodes: list[Node]) -> None:
        name, notation = self._game.name, self._notation
        number = _text(nodes, "GM")
        if number and _GAMES.get(number) != name:
            recorded = _GAMES.get(number, "another game")
            raise RecordError(
                Cause.OTHER_GAME,
                f"GM[{number}] is {recorded}, but the run's game is {name}"
                + (f"; set env={recorded}" if number in _GAMES else ""),
            )
        size = _text(nodes, "SZ") or _DEFAULT_SIZES[name]
        if not (found := re.fullmatch(r"(\d{1,4})(?:\s*:\s*(\d{1,4}))?", size)):
            raise ValueError(f"SZ[{size}] is not a board size")
        columns, rows = int(found[1]), int(found[2] or found[1])
        if (columns, rows) != (notation.num_columns, notation.num_rows):
            can_change = columns == rows and name != "othello"
            raise RecordError(
                Cause.OTHER_GAME,
                f"the board is {columns}x{rows}, but the run's is "
                f"{notation.num_columns}x{notation.num_rows}"
                + (f"; set env.parameters.board_size={rows}" if can_change else ""),
            )

    def _outcome(self, nodes: list[Node], has_setup: bool, changes: set[Change]) -> int | None:
        """Returns Black's result with the run's komi, and adds any correction to `changes`."""
        result, text = _text(nodes, "RE") or "", _text(nodes, "KM")
        recorded = parse_result(result)
        if self._game.name != "go" or not text:
            return recorded
        own: float = self._game.parameters["komi"]
        komi = parse_komi(
            text,
            is_fox=any(b"foxwq" in value.lower() for value in nodes[0].get("AP", ())),
            is_even=not has_setup and _text(nodes, "HA") in (None, "", "0"),
            rules=_text(nodes, "RU") or "",
        )
        difference = abs(own - komi.points)
        if difference > self._komi_tolerance:
            source = f" (KM[{text}])" if komi.change else ""
            advice = f"set env.parameters.komi={komi.points:g}"
            if difference <= _PLAUSIBLE_KOMI_CHANGE:
                advice += (
                    f", or accept the difference with data.komi_tolerance={difference:g}, which "
                    "can change the winner of a close game"
                )
            else:
                advice = f"correct KM if it is not in points, and otherwise {advice}"
            reason = f"the komi is {komi.points:g}{source}, but the run's is {own:g}; {advice}"
            raise RecordError(Cause.KOMI, reason)
        outcome = parse_result(result, own - komi.points)
        if komi.change:
            changes.add(komi.change)
        if difference:
            changes.add(Change.KOMI_DIFFERS)
        if outcome != recorded:
            changes.add(Change.KOMI_RESULT)
        return outcome

    def _split(self, nodes: list[Node]) -> tuple[list[set[int]], list[tuple[int, str]]]:
        """Returns the black and white setup stones, and the colour and text of each move."""
        stones: list[set[int]] = [set(), set()]
        moves: list[tuple[int, str]] = []
        for node in nodes:
            for index, key in enumerate(_SETUP):
                points = {point for value in node.get(key, ()) for point in self._points(value)}
                if points and moves:
                    raise ValueError(f"{key} changes the board after move {len(moves)}")
                stones = [each - points for each in stones]
                if key != "AE":
                    stones[index] |= points
            here = [(c, value) for c, key in enumerate(_COLOURS) for value in node.get(key, ())]
            if len(here) > 1:
                raise ValueError(f"the node of move {len(moves) + 1} has several moves")
            moves += [(colour, _decoded(value).lower()) for colour, value in here]
        handicap = _text(nodes, "HA") or ""
        count = int(handicap) if handicap.isdecimal() and self._game.name == "go" else 0
        if count > 1 and not any(stones):
            if [colour for colour, _ in moves[:count]] == [0] * count:  # free placement
                stones[0] = {self._point(move) for _, move in moves[:count]}
                del moves[:count]
            elif moves and moves[0][0] == 1:
                raise ValueError(f"HA[{count}] declares a handicap, but no AB places its stones")
        return stones, moves

    def _position(self, stones: list[set[int]], moves: list[tuple[int, str]]) -> Any:
        """Returns the state with these stones in which the first move is played."""
        name, state = self._game.name, self._game.game.new_initial_state()
        if name != "go" and not any(stones) and moves and _is_white_stone(*moves[0]):
            source = " as in Little Golem's records," * (name == "hex")
            raise RecordError(
                Cause.OTHER_GAME,
                f"White moves first,{source} but in the run's game Black does; convert the record "
                "so that B is the first player",
            )
        if name == "othello":
            if any(stones) and stones != _OTHELLO_START:
                reason = "Othello must start with Black on d5 and e4, White on d4 and e5"
                raise RecordError(Cause.OTHER_GAME, reason)
            return state
        if name == "go" and any(stones_of(state)):
            if list(stones_of(state)) != stones:
                raise RecordError(
                    Cause.OTHER_GAME,
                    "the setup stones differ from the run's handicap; set "
                    "env.parameters.handicap=0",
                )
            return state
        first = moves[0][0] if moves else 0
        if name == "go":
            skip = self._notation.num_points
            # The last stone is the opponent's, so that a pass as the first move ends nothing.
            placed = [(c, point) for c in (first, 1 - first) for point in sorted(stones[c])]
            actions: list[int] = []
            for colour, point in placed:
                actions += [point] if len(actions) % 2 == colour else [skip, point]
            actions += [skip] * (len(actions) % 2 != first)
        else:
            if any(stones) and len(stones[0]) - len(stones[1]) != first:
                raise ValueError("alternating moves cannot reach the setup position")
            pairs = zip_longest(*map(sorted, stones))
            actions = [point for pair in pairs for point in pair if point is not None]
        for action in actions:
            if action not in state.legal_actions():
                raise ValueError("the setup stones are not a legal position")
            state.apply_action(action)
        if name == "go" and list(stones_of(state)) != stones:
            raise ValueError("the setup stones are not a legal position")
        return state

    def _action(self, move: str) -> int:
        notation = self._notation
        if self._game.name == "hex":
            is_special = move in ("swap", "swap-pieces")
        else:
            is_special = move in ("", "pass") or (move == "tt" and notation.num_rows <= 19)
            is_special |= move == "pa" and self._game.name == "othello"
        return notation.num_points if is_special else self._point(move)

    def _point(self, text: str) -> int:
        notation, is_go = self._notation, self._game.name == "go"
        column = row = -1
        if re.fullmatch(r"[a-z]{2}", text):
            column, row = (ord(letter) - ord("a") for letter in text)
        elif not is_go and re.fullmatch(r"[a-z]\d{1,2}", text):
            column, row = ord(text[0]) - ord("a"), int(text[1:]) - 1
        if not (0 <= column < notation.num_columns and 0 <= row < notation.num_rows):
            raise ValueError(f"{text!r} is not a point of the board")
        # SGF counts rows from the top, and OpenSpiel's Go from the bottom.
        return (notation.num_rows - 1 - row if is_go else row) * notation.num_columns + column

    def _points(self, value: bytes) -> list[int]:
        """Expands a point, or a rectangle such as `aa:cc`."""
        text, width = _decoded(value).lower(), self._notation.num_columns
        if not text:
            return []
        corners = [divmod(self._point(corner), width) for corner in text.split(":", 1)]
        rows, columns = (range(min(axis), max(axis) + 1) for axis in zip(*corners, strict=True))
        return [row * width + column for row, column in product(rows, columns)]


def _is_white_stone(colour: int, move: str) -> bool:
    return colour == 1 and move not in _ENDINGS


def _text(nodes: list[Node], key: str) -> str | None:
    """Returns the first value of a property in the main line, or None."""
    return next((_decoded(node[key][0]) for node in nodes if key in node), None)


def _decoded(value: bytes) -> str:
    return value.decode("utf-8", "replace").strip()
