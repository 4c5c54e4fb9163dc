"""Move lists in the notations of common tools."""

import gzip
import tempfile
import tracemalloc
from pathlib import Path

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from muzero.config.compose import compose
from muzero.data import text
from muzero.data.accounting import Change, InvalidRecord
from muzero.data.episode import Episode
from muzero.data.move_lists import read_move_lists
from muzero.envs.registry import make_env
from tests.data.records import board_game, random_history

GO = "go(board_size=5)"


def parse(name: str, content: str | bytes, notation: str = "auto", *settings: str) -> list:
    with tempfile.TemporaryDirectory() as directory:
        path = Path(directory, "games.txt")
        path.write_bytes(content.encode() if isinstance(content, str) else content)
        return list(read_move_lists(path, board_game(name, *settings), notation))


def actions(record: Episode) -> list[int]:
    assert isinstance(record, Episode), record
    return record.segment.action[: record.segment.count].tolist()


@pytest.mark.parametrize(
    ("name", "line", "notation", "expected"),
    [
        ("connect_four", "4453", "auto", [3, 3, 4, 2]),
        ("connect_four", "4453", "ids", [4, 4, 5, 3]),
        ("connect_four", "4, 4, 5", "names", [3, 3, 4]),
        ("connect_four", "x3 o3 x4", "auto", [3, 3, 4]),
        ("othello", "f5d6C3", "auto", [37, 43, 18]),
        ("othello", "1. F5 D6 2. C3  # tiger", "auto", [37, 43, 18]),
        ("tic_tac_toe", "x(1,1) o(0,0)", "auto", [4, 0]),
        ("tic_tac_toe", "[4, 0, 8]", "auto", [4, 0, 8]),
        ("tic_tac_toe", "sep=;\n4.0;0.0;;", "auto", [4, 0]),
        (GO, "B C3 W PASS B a1", "auto", [12, 25, 0]),
        ("go(board_size=9)", "J1,pass", "auto", [8, 81]),
        ("hex(board_size=11,swap=True)", "a10swap k11", "auto", [99, 121, 120]),
        ("gomoku", "0,1 1,0", "auto", [1, 15]),
    ],
)
def test_reads_notation(name: str, line: str, notation: str, expected: list[int]) -> None:
    assert actions(*parse(name, line, notation)) == expected


@pytest.mark.parametrize(
    ("name", "line", "column", "reason"),
    [
        ("connect_four", "4444444", 7, "illegal"),
        ("connect_four", "4408", 3, "data.notation=ids"),
        ("connect_four", "448", 3, "the columns are 1 to 7"),
        ("connect_four", "3 3 4", 1, "data.notation=names"),
        ("connect_four", "12121212", 8, "already over"),
        ("othello", "f5d6a1", 5, "illegal"),
        ("othello", "f5 z9", 4, "8x8 board"),
        ("othello", "f5 1-0 d6", 4, "last entry"),
        ("othello", "B f5 B d6", 6, "White's turn"),
        ("tic_tac_toe", "4 banana", 3, "such as o(0,0)"),
        ("tic_tac_toe", "1-0", 4, "no moves"),
        ("tic_tac_toe", "4,,0", 2, "a move is missing"),
        ("tic_tac_toe", ",0", 1, "a move is missing"),
        ("tic_tac_toe", "#N/A,0", 1, "not a legal move"),
        ("gomoku", "1,2,3,4", 1, "data.notation"),
        ("hex(board_size=5)", "a1 swap", 4, "env.parameters.swap=true"),
    ],
)
def test_reports_line_and_column(name: str, line: str, column: int, reason: str) -> None:
    (record,) = parse(name, f"# header\n\n{line}\n")
    assert record.where.endswith(f"games.txt, line 3, column {column}") and reason in record.reason


@pytest.mark.parametrize(
    ("ending", "values"),
    [
        ("1-0", [1, -1, 1]),
        ("24-40", [-1, 1, -1]),
        ("W+R", [-1, 1, -1]),
        ("resign", [1, -1, 1]),
        ("1/2-1/2", [0, 0, 0]),
        ("*", [0, 0, 0, 0]),
        ("", [0, 0, 0, 0]),
    ],
)
def test_result_ends_an_unfinished_game(ending: str, values: list[int]) -> None:
    (record,) = parse("othello", f"f5d6c3 {ending}")
    assert record.segment.root_value.tolist() == values
    assert record.lacks_final_value == (len(values) == 4)


@pytest.mark.parametrize(
    ("line", "expected", "value"),
    [
        ("a2 a1 pass pass b1 pass pass", [5, 0, 1, 25, 25], 1),
        ("a2 pass pass pass b1 resign", [5, 25, 1], 1),
    ],
)
def test_go_resumes_after_two_passes(line: str, expected: list[int], value: int) -> None:
    (record,) = parse(GO, line)
    assert actions(record) == expected and record.segment.root_value[0] == value
    assert Change.RESUMED in record.changes


@pytest.mark.parametrize(
    ("name", "line", "change"),
    [
        ("connect_four", "1212121 0-1", Change.RESULT_OVERRULED),
        ("pig", "1 0", Change.BEFORE_CHANCE),
    ],
)
def test_differences_from_the_record_are_counted(name: str, line: str, change: Change) -> None:
    assert parse(name, line)[0].changes == {change}


@pytest.mark.parametrize(
    ("name", "content", "lines"),
    [
        ("othello", "1. F5 F6\n2. E6 D6\n3. G7 E3\n", "1 to 3"),
        ("othello", "f5d6\nf5f6e6d6\ng7e3c6c7\n", "2 to 3"),
        (GO, "a1\nb2\nc3\nd4\ne5\n", "1 to 4"),
        (GO, "1. a1 b2 2. c3 d4\n3. e5 a2\n", "1 to 2"),
    ],
)
def test_parts_of_a_game_are_not_taken_for_games(name: str, content: str, lines: str) -> None:
    with pytest.raises(ValueError, match=f"lines {lines} .* one game per line, or .* PGN"):
        parse(name, content)


def test_numbered_openings_are_separate_games() -> None:
    content = "".join(f"{number}. f5 d6\n" for number in range(1, 13))
    assert list(map(actions, parse("othello", content))) == [[37, 43]] * 12


def test_othello_transcripts_omit_passes() -> None:
    game = board_game("othello")
    history = next(h for seed in range(99) if 64 in (h := random_history(game, seed)))
    line = "".join("abcdefgh"[each % 8] + str(each // 8 + 1) for each in history if each != 64)
    assert actions(*parse("othello", line)) == history


@pytest.mark.parametrize("env", ["connect_four", "mancala", "backgammon", "2048"])
def test_episodes_equal_those_of_the_environment(env: str) -> None:
    config = compose([f"env={env}"])
    playing, rng = make_env(config.env, 1), np.random.default_rng(0)
    steps, played = [playing.reset(0)], []
    while not steps[-1].terminated[0] and len(played) < 60:
        played.append(int(rng.choice(np.flatnonzero(steps[-1].legal[0]))))
        state = playing.states([0])[0]
        steps.append(playing.step(np.array(played[-1:])))
    parameters = [f"env.parameters.{k}={v}" for k, v in config.env.parameters.items()]
    (record,) = parse(
        env, str(state.history()), "ids", f"env.encoding={config.env.encoding}", *parameters
    )
    segment = record.segment
    assert actions(record) == played and len(segment) == len(steps) - steps[-1].terminated[0]
    for name in ("frame", "legal", "to_play"):
        expected = np.concatenate([getattr(step, name) for step in steps[: len(segment)]])
        np.testing.assert_array_equal(getattr(segment, name), expected)
    assert segment.reward[: len(played)].tolist() == [step.reward[0] for step in steps[1:]]


@settings(max_examples=40)
@given(
    name=st.sampled_from(["tic_tac_toe", "connect_four", "othello", GO, "chess", "dots_and_boxes"]),
    seed=st.integers(0, 10**6),
    length=st.integers(1, 30),
    separator=st.sampled_from([" ", ",", ", ", "\t", ";"]),
    notation=st.sampled_from(["ids", "names"]),
    newline=st.sampled_from(["\n", "\r\n", "\r"]),
    encoding=st.sampled_from(["utf-8", "utf-8-sig", "cp1252"]),
)
def test_random_games_round_trip(name, seed, length, separator, notation, newline, encoding):
    game = board_game(name)
    history, state, words = random_history(game, seed, length), game.game.new_initial_state(), []
    for action in history:
        words.append(str(action) if notation == "ids" else state.action_to_string(action))
        state.apply_action(action)
    content = newline.join(["# Müller", separator.join(words), "", separator.join(words), "", ""])
    assert list(map(actions, parse(name, content.encode(encoding), notation))) == [history] * 2


@settings(max_examples=100)
@given(
    name=st.sampled_from(["connect_four", "othello", GO, "tic_tac_toe"]),
    line=st.text("0123456789abcdfBWxo(),.-+*/ ²٣ſK#|\n\t", max_size=12),
)
def test_arbitrary_text_is_a_game_or_a_reported_record(name: str, line: str) -> None:
    for record in parse(name, line):
        assert isinstance(record, Episode) or "games.txt" in str(record)
        assert "invalid literal" not in str(record)


def test_valid_lines_follow_an_invalid_one() -> None:
    kinds = [type(record) for record in parse("connect_four", "44\n9\n45")]
    assert kinds == [Episode, InvalidRecord, Episode]


def test_lines_are_numbered_and_limited_in_length(tmp_path: Path) -> None:
    (path := tmp_path / "games.txt.gz").write_bytes(gzip.compress(b"123\r\n45\r\n\r\n6"))
    assert list(text.read_lines(path, 9)) == [(1, "123"), (2, "45"), (3, ""), (4, "6")]
    with pytest.raises(ValueError, match="line 1 is longer than 2 characters"):
        path.write_bytes(gzip.compress(b"12345678"))
        list(text.read_lines(path, 2))


def test_large_file_is_streamed(tmp_path: Path) -> None:
    (path := tmp_path / "games.txt").write_text(f"44 # {'x' * 50_000}\n" * 100)
    game = board_game("connect_four")
    tracemalloc.start()
    count = sum(1 for _ in read_move_lists(path, game, "auto"))
    peak = tracemalloc.get_traced_memory()[1]
    tracemalloc.stop()
    assert count == 100 and peak < 1_000_000


def test_binary_file_is_rejected() -> None:
    with pytest.raises(ValueError, match="is binary or UTF-16"):
        parse("othello", b"\x14\x00\x01")
