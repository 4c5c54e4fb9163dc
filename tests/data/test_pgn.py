"""PGN records of Othello and other games."""

import tempfile
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from muzero.data.accounting import Change
from muzero.data.episode import Episode
from muzero.data.pgn import read_pgn
from tests.data.records import board_game, random_history

GAME = '[Event "Club"]\n[Result "20-44"]\n\n1. F5 D6\n2. C3\n\n'
ACTIONS = [37, 43, 18]


def parse(content: str, name: str = "othello") -> list:
    with tempfile.TemporaryDirectory() as directory:
        (path := Path(directory, "games.pgn")).write_text(content)
        return list(read_pgn(path, board_game(name), "auto"))


def actions(record: Episode) -> list[int]:
    assert isinstance(record, Episode), record
    return record.segment.action[: record.segment.count].tolist()


def test_reads_whole_games_with_two_moves_per_line_and_omitted_passes() -> None:
    game = board_game("othello")
    history = next(h for seed in range(99) if 64 in (h := random_history(game, seed)))
    moves = ["ABCDEFGH"[each % 8] + str(each // 8 + 1) for each in history if each != 64]
    lines = [f"{i // 2 + 1}. {' '.join(moves[i : i + 2])}\n" for i in range(0, len(moves), 2)]
    whole, short = parse('[Event "?"]\n' + "".join(lines) + GAME)
    assert actions(whole) == history and not whole.lacks_final_value
    assert actions(short) == ACTIONS and short.segment.root_value.tolist() == [-1, 1, -1]


@pytest.mark.parametrize(
    ("name", "content", "expected", "changes"),
    [
        ("othello", '[Event "a \\"b\\" [c]"] [Result "*"] 1.f5 d6 2.c3 0-1', ACTIONS, set()),
        (
            "othello",
            '% c4\n[A ""]\n1. f5! {c4 (\n[%clk 1]} 1... d6 $2 ; c4\n2. c3?!',
            ACTIONS,
            set(),
        ),
        ("othello", '[A ""]\nf5 (c4 (d3) {)} c3) d6 c3', ACTIONS, {Change.VARIATIONS}),
        ("tic_tac_toe", '[A ""]\n1. x(1,1) (x(0,1)) o(0,0)', [4, 0], {Change.VARIATIONS}),
    ],
)
def test_ignores_comments_annotations_and_variations(name, content, expected, changes) -> None:
    (episode,) = parse(content, name)
    assert actions(episode) == expected and episode.changes == changes


@pytest.mark.parametrize(("result", "value"), [("1-0", 1), ("0-1", -1)])
def test_chess_result_is_from_whites_side(result: str, value: int) -> None:
    (episode,) = parse(f'[Result "{result}"]\n1. e4 e5 2. Nf3', "chess")
    assert episode.segment.count == 3 and episode.segment.root_value[0] == value


@pytest.mark.parametrize(
    ("record", "message"),
    [
        ("1. f5 d6\n2. a1", "game 2, line 9: 'a1': the move is illegal"),
        ('[Result "1-0"]\nf5 0-1', "contradicts"),
        ('[Result "Anna"]\nf5', "is not valid"),
        ('[FEN "8/8"]\nf5', "FEN position"),
        ("f5 {d6", "'}' is missing"),
        ("f5 (d6", "')' is missing"),
        ("f5 ) d6", "closes no variation"),
        ("", "no moves"),
    ],
)
def test_reports_the_game_and_continues(record: str, message: str) -> None:
    before, invalid, after = parse(f'{GAME}[Event "?"]\n{record}\n{GAME}')
    assert message in str(invalid) and actions(before) == actions(after) == ACTIONS


@settings(max_examples=60)
@given(st.integers(0, len(GAME)), st.integers(0, 3), st.text('[]{}()";%$\n1.a', max_size=3))
def test_damaged_record_is_a_game_or_reported(at: int, removed: int, inserted: str) -> None:
    records = parse(GAME[:at] + inserted + GAME[at + removed :])
    assert records and all("games.pgn" in each.where for each in records)
