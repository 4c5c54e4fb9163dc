"""SGF records, compared with sgfmill's own Go board."""

import tempfile
import tracemalloc
from pathlib import Path

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from sgfmill import boards, sgf

from muzero.data.accounting import Cause, Change
from muzero.data.episode import Episode
from muzero.data.sgf import read_sgf
from tests.data.records import board_game, random_history

GO = "go(board_size=5,komi=6.5)"
GAME = "(;GM[1]FF[4]SZ[5]KM[6.5]RE[W+R]{};B[cc];W[ae];B[ea])"
ACTIONS = [12, 0, 24]


def parse(content: str | bytes, name: str = GO, tolerance: float = 0.0) -> list:
    with tempfile.TemporaryDirectory() as directory:
        path = Path(directory, "games.sgf")
        path.write_bytes(content.encode() if isinstance(content, str) else content)
        return list(read_sgf(path, board_game(name), tolerance))


def actions(record: Episode) -> list[int]:
    assert isinstance(record, Episode), record
    return record.segment.action[: record.segment.count].tolist()


@pytest.mark.parametrize("seed", range(4))
def test_positions_equal_those_of_sgfmill(seed: int) -> None:
    record, board, expected = sgf.Sgf_game(5), boards.Board(5), []
    for number, action in enumerate(random_history(board_game(GO), seed)):
        expected.append([[board.get(row, column) for column in range(5)] for row in range(5)])
        move = None if action == 25 else divmod(action, 5)
        record.extend_main_sequence().set_move("bw"[number % 2], move)
        if move is not None:
            board.play(*move, "bw"[number % 2])
    (episode,) = parse(record.serialise())
    np.testing.assert_array_equal(episode.segment.frame[:, 0], np.array(expected) == "b")
    np.testing.assert_array_equal(episode.segment.frame[:, 1], np.array(expected) == "w")


@pytest.mark.parametrize(
    ("root", "values"),
    [
        ("RE[B+R]", [1, -1]),
        ("RE[W+Time]", [-1, 1]),
        ("RE[B+0.5]KM[6,5]", [1, -1]),
        ("RE[0]", [0, 0]),
        ("RE[B+0.5]KM[5.5]", [-1, 1]),  # the run's komi is a point higher
        ("RE[B+1]KM[5.5]", [0, 0]),
        ("RE[B+R]KM[5.5]", [1, -1]),
        ("RE[Void]", [0, 0, 0]),
        ("", [0, 0, 0]),
    ],
)
def test_result_gives_the_values(root: str, values: list[int]) -> None:
    (episode,) = parse(f"(;SZ[5]{root};B[cc];W[aa])", tolerance=1.0)
    assert episode.segment.root_value.tolist() == values
    assert episode.lacks_final_value == (len(values) == 3)


def test_recorded_score_overrides_a_count_with_dead_stones() -> None:
    moves = ";B[cc];W[aa];B[];W[tt];B[]"
    counted, recorded = parse(f"(;SZ[5]{moves})(;SZ[5]RE[B+18.5]{moves})")
    assert actions(counted) == actions(recorded) == [12, 20, 25, 25]
    assert (counted.segment.root_value[0], recorded.segment.root_value[0]) == (-1, 1)
    assert (counted.changes, recorded.changes) == ({Change.SCORED_BY_AREA}, set())


FOX = "AP[GNU Go:3.8]AP[foxwq]"


@pytest.mark.parametrize(
    ("root", "komi", "change"),
    [
        (f"KM[375]RU[Chinese]{FOX}", 7.5, Change.KOMI_UNITS),
        ("KM[375]", 7.5, Change.KOMI_UNITS),  # saved again by another program
        ("KM[3.75]", 7.5, Change.KOMI_UNITS),
        ("KM[750]", 7.5, Change.KOMI_UNITS),
        ("KM[325]", 6.5, Change.KOMI_UNITS),
        ("KM[650]", 6.5, Change.KOMI_UNITS),
        ("KM[350]", 7.0, Change.KOMI_UNITS),
        (f"KM[50]{FOX}", 0.5, Change.KOMI_UNITS),
        (f"KM[0]HA[0]RU[Chinese]{FOX}", 7.5, Change.KOMI_IMPLIED),
        (f"KM[0]HA[0]RU[Japanese]{FOX}", 6.5, Change.KOMI_IMPLIED),
        (f"KM[0]HA[1]{FOX}", 0.0, None),
        ("KM[0]", 0.0, None),
    ],
)
def test_reads_the_komi_conventions_of_servers(root: str, komi: float, change) -> None:
    (episode,) = parse(f"(;SZ[5]{root}RE[W+0.75];B[cc])", f"go(board_size=5,komi={komi})")
    assert episode.segment.root_value[0] == -1 and episode.changes == {change} - {None}


@pytest.mark.parametrize(
    ("root", "value", "changes"),
    [
        ("KM[375]RE[W+0.75]", -1, {Change.KOMI_UNITS}),  # 1.5 points, of which one is komi
        ("KM[375]RE[W+0.25]", 1, {Change.KOMI_UNITS, Change.KOMI_RESULT}),
        ("KM[5.5]RE[B+1]", 0, {Change.KOMI_RESULT}),
        ("KM[5.5]RE[B+R]", 1, set()),
    ],
)
def test_results_that_the_komi_changes_are_counted(root: str, value: int, changes: set) -> None:
    (episode,) = parse(f"(;SZ[5]{root};B[cc])", tolerance=1.0)
    assert episode.segment.root_value[0] == value
    assert episode.changes == changes | {Change.KOMI_DIFFERS}


@pytest.mark.parametrize("komi", ["65", "400", "1234"])
def test_no_tolerance_is_advised_for_a_komi_in_unknown_units(komi: str) -> None:
    (record,) = parse(f"(;SZ[5]KM[{komi}]RE[W+1.5];B[cc])")
    assert record.cause is Cause.KOMI and "in points" in record.reason
    assert "tolerance" not in record.reason


@pytest.mark.parametrize("passes", [";B[];W[]", ";B[];W[];B[];W[]", ";B[]", ";W[]"])
def test_play_resumes_after_two_passes(passes: str) -> None:
    # Black captures the dead stone, without which White would win by the komi.
    (episode,) = parse(f"(;SZ[5];B[ab];W[aa]{passes};B[ba];W[];B[])")
    assert actions(episode) == [15, 20, 21, 25, 25] and episode.segment.root_value[0] == 1
    assert Change.RESUMED in episode.changes


@pytest.mark.parametrize(("result", "values"), [("RE[B+R]", [1, -1, 1]), ("", [0, 0, 0])])
def test_moves_after_the_move_limit_are_counted_and_invent_no_result(result, values) -> None:
    name = "go(board_size=5,komi=6.5,max_game_length=3)"
    (episode,) = parse(f"(;SZ[5]{result};B[aa];W[bb];B[cc];W[dd];B[ee])", name)
    assert episode.segment.root_value.tolist() == values and episode.changes == {Change.ENDED_EARLY}
    assert episode.lacks_final_value == (not result)


def test_moves_around_a_resignation_are_counted() -> None:
    (episode,) = parse("(;GM[11]SZ[5]RE[W+];B[a1];W[resign];B[b2])", "hex(board_size=5)")
    assert episode.changes == {Change.RESULT_OVERRULED, Change.AFTER_RESIGNATION}


@pytest.mark.medium
def test_white_moves_first_in_the_runs_own_handicap() -> None:
    (episode,) = parse("(;HA[2]AB[dp][pd];W[aa];B[bb])", "go(board_size=19,handicap=2)")
    assert actions(episode) == [342, 324] and not episode.changes


@pytest.mark.parametrize(
    ("setup", "black", "white", "player"),
    [
        ("HA[2]AB[bd][db];W[cc]", [6, 18], [], 1),
        ("HA[2];B[bd];B[db];W[cc]", [6, 18], [], 1),
        (";AB[ad:be]AW[ee]AE[bd];B[]", [0, 1, 5], [4], 0),
        ("AW[ee];W[cc]", [], [4], 1),
        (";W[cc]", [], [], 1),
    ],
)
def test_setup_stones_are_the_first_position(setup, black, white, player) -> None:
    (episode,) = parse(f"(;SZ[5]RE[B+R]{setup})")
    segment = episode.segment
    assert [np.flatnonzero(segment.frame[0, c]).tolist() for c in (0, 1)] == [black, white]
    assert segment.to_play.tolist() == [player]
    assert segment.reward.tolist() == [1 - 2 * player]


def test_follows_the_main_line_and_inserts_omitted_passes() -> None:
    (episode,) = parse("(;SZ[5];B[cc](;W[ae](;W[ea])(;B[bb]))(;W[dd]))")
    assert actions(episode) == [12, 0, 25, 24]
    assert episode.changes == {Change.VARIATIONS, Change.PASS_INSERTED}
    assert not parse("(;SZ[5](;B[cc](;W[ae])))")[0].changes


@pytest.mark.parametrize(
    ("name", "record", "expected", "value"),
    [
        ("othello", "GM[2]SZ[8]AB[e4][d5]AW[d4][e5]RE[B+2];B[f5];W[D6]", [37, 43], 1),
        ("othello", "GM[2]AB[ed][de]AW[dd][ee]RE[W+R];B[fe];W[df]", [37, 43], -1),
        ("hex(board_size=11,swap=True)", "GM[11];B[b10];W[swap-pieces];B[resign]", [100, 121], -1),
        (
            "hex(board_size=5)",
            "GM[11]SZ[5];B[b1];W[swap-sides];W[ab];B[c3];W[resign]",
            [1, 5, 12],
            1,
        ),
        ("hex(num_cols=3,num_rows=4)", "GM[11]SZ[3:4]RE[B]AB[a1];W[c4]", [11], -1),
    ],
)
def test_reads_othello_and_hex(name: str, record: str, expected: list[int], value: int) -> None:
    (episode,) = parse(f"(;{record})", name)
    assert actions(episode) == expected and episode.segment.root_value[0] == value


@pytest.mark.parametrize(
    ("declared", "encoding", "text"),
    [
        ("Shift_JIS", "shift_jis", "ゾ表"),  # the second bytes are `]` and `\`
        ("GB2312", "gbk", "乚乗"),
        ("Big5", "big5", "也功"),
        ("Shift_JIS", "utf-8", "ゾ表あ"),
        ("UTF-8", "utf-8-sig", "李"),
        ("GB2312", "utf-8", "李"),  # the last byte and `]` look like one character
        ("no such set", "latin-1", "Müller"),
    ],
)
def test_reads_character_sets(declared: str, encoding: str, text: str) -> None:
    content = GAME.format(f"PB[{text}]CA[{declared}]\r\nC[{text}]") * 2
    assert list(map(actions, parse(content.encode(encoding)))) == [ACTIONS] * 2


@pytest.mark.parametrize(
    ("record", "reason"),
    [
        ("(;GM[1];B[aa])", "19x19, but the run's is 5x5; set env.parameters.board_size=19"),
        ("(;GM[2]SZ[5];B[aa])", "GM[2] is othello, but the run's game is go"),
        ("(;SZ[5]KM[0.5];B[aa])", "env.parameters.komi=0.5, or accept"),
        ("(;SZ[5]KM[nan];B[aa])", "not a number"),
        ("(;SZ[5];B[aa];W[aa])", "move 2, W[aa]: the move is illegal"),
        ("(;SZ[5];B[af])", "move 1, B[af]: 'af' is not a point"),
        ("(;SZ[5];B[aa];AW[bb])", "AW changes the board after move 1"),
        ("(;SZ[5]AB[aa]AW[ab][ba];B[cc])", "not a legal position"),
        ("(;SZ[5]HA[2];W[aa])", "no AB places its stones"),
        ("(;SZ[5]RE[who knows];B[aa])", "is not valid"),
        ("(;SZ[5])", "no moves"),
        ("(;SZ[5];B[aa]", "not closed"),
        ("(;SZ[5];B[aa]\n?;W[bb])", "invalid SGF in line 4"),
        ("(;SZ[5];B;W[bb])", "property with no values"),
    ],
)
def test_reports_the_game_and_continues(record: str, reason: str) -> None:
    before, invalid, after = parse(
        "\n".join(["mail header", GAME.format(""), record, GAME.format("")])
    )
    assert invalid.where.endswith("games.sgf, game 2 (line 3)") and reason in invalid.reason
    assert actions(before) == actions(after) == ACTIONS


def test_reports_moves_outside_of_a_game_and_empty_files() -> None:
    assert str(parse(GAME.format("") + "\n;SZ[5];B[aa])")[1]).endswith("outside of any game")
    assert "no SGF game" in parse("")[0].reason
    with pytest.raises(ValueError, match="the run's game is tic_tac_toe"):
        parse(GAME, "tic_tac_toe")


@settings(max_examples=40)
@given(st.lists(st.tuples(st.integers(0, 9_000), st.integers(0, 9_000)), min_size=1, max_size=4))
def test_games_may_straddle_any_window(sizes: list[tuple[int, int]]) -> None:
    games = [" " * gap + GAME.format(f"C[{'(;x' * (size // 3)}\\]]") for gap, size in sizes]
    assert list(map(actions, parse("".join(games)))) == [ACTIONS] * len(sizes)


@settings(max_examples=150)
@given(st.integers(0, 60), st.integers(0, 3), st.text("();[]\\ABWSZ:a5é", max_size=3))
def test_damaged_record_is_a_game_or_reported(at: int, removed: int, inserted: str) -> None:
    game = GAME.format("AB[aa:ab]")
    records = parse(game[:at] + inserted + game[at + removed :])
    assert records and all(isinstance(each, Episode) or ".sgf" in each.where for each in records)


def test_large_collection_is_streamed(tmp_path: Path) -> None:
    (path := tmp_path / "games.sgf").write_text(
        (GAME.format(f"C[{'x' * 5_000}]") + " " * 45_000) * 100
    )
    game = board_game(GO)
    tracemalloc.start()
    count = sum(isinstance(record, Episode) for record in read_sgf(path, game, 0.0))
    peak = tracemalloc.get_traced_memory()[1]
    tracemalloc.stop()
    assert count == 100 and peak < 1_000_000


@pytest.mark.parametrize(
    ("name", "moves", "cause"),
    [
        (GO, ";B[aa];W[aa]", "the point is occupied"),
        (GO, ";B[aa];W[ab];B[ee];W[bb];B[de];W[ca];B[ba]", "it is a suicide"),
        (GO, ";B[ba];W[ca];B[ab];W[bb];B[ee];W[aa];B[ba]", "it retakes a ko"),
        ("hex(board_size=5,swap=true)", ";W[ad];B[swap]", "White moves first, as in Little Golem"),
    ],
)
def test_rejection_names_the_rule_that_differs(name: str, moves: str, cause: str) -> None:
    (record,) = parse(f"(;SZ[5]{moves})", name)
    assert cause in record.reason
