import json

import pyspiel
import pytest

from muzero.evaluation.arena import MatchResult, read_records
from muzero.evaluation.evaluator import (
    evaluate_exhaustively,
    evaluate_opponents,
    make_opponent,
)
from muzero.evaluation.exact import solve
from muzero.evaluation.players import AlphaBetaPlayer, PerfectPlayer, RandomPlayer, RolloutPlayer


def test_opponents_by_name(game, tmp_path):
    assert isinstance(make_opponent("random", game), RandomPlayer)
    assert isinstance(make_opponent("perfect", game), PerfectPlayer)
    rollout = make_opponent("rollout:123", game)
    assert isinstance(rollout, RolloutPlayer)
    assert rollout.num_simulations == 123
    alpha_beta = make_opponent("alphabeta:3", game)
    assert isinstance(alpha_beta, AlphaBetaPlayer)
    assert alpha_beta.depth == 3
    loaded = []
    run = make_opponent(str(tmp_path), game, lambda path: loaded.append(path) or RandomPlayer())
    assert isinstance(run, RandomPlayer)
    assert loaded == [tmp_path]


@pytest.mark.parametrize(
    "name",
    [
        "rollout:",
        "rollout:0",
        "rollout:99999999999999999999",
        "rollout:-3",
        "alphabeta:many",
        "alphabeta",
    ],
)
def test_some_opponents_need_a_number(game, name):
    kind, _, _ = name.partition(":")
    wanted = rf"{kind}:<\w+> with at least 1 and at most 2147483647, such as {kind}:\d"
    with pytest.raises(ValueError, match=rf"evaluation\.opponents.*{wanted}"):
        make_opponent(name, game)


@pytest.mark.parametrize("name", ["randm", "runs/none", ""])
def test_unknown_opponents_are_reported(game, name):
    with pytest.raises(ValueError, match=r"evaluation\.opponents.*none of random"):
        make_opponent(name, game, lambda path: RandomPlayer())


def test_perfect_needs_a_small_game():
    with pytest.raises(
        ValueError, match=r"evaluation\.opponents: perfect: exact play.*chess.*rollout"
    ):
        make_opponent("perfect", pyspiel.load_game("chess"))
    with pytest.raises(ValueError, match="no chance"):
        make_opponent("perfect", pyspiel.load_game("pig"))


def test_a_report_for_each_opponent_has_the_promised_fields_and_is_json(game, solution, tmp_path):
    names = ["random", "rollout:5", "perfect"]
    reports = evaluate_opponents(
        PerfectPlayer(solution),
        {name: make_opponent(name, game) for name in names},
        game,
        games=40,
        max_opening_moves=4,
        seed=0,
        exhaustive=True,
        folder=tmp_path,
    )
    assert [report["opponent"] for report in reports] == names
    assert json.loads(json.dumps(reports)) == reports
    results = [
        f"{result}_rate{end}"
        for result in ("win", "draw", "loss", "undecided")
        for end in ("", "_interval")
    ]
    matches = ["as_first", "as_second", "games_played", "duplicate_games", "cut_games"]
    everywhere = ["optimal_move_rate", "positions", "losing_lines", "losing_lines_as_first",
                  "losing_lines_as_second", "lines"]  # fmt: skip
    fields = ["opponent", "games", "wins", "draws", "losses", "undecided", *results, *matches]
    assert list(reports[0]) == [*fields, *everywhere]
    assert list(reports[2]) == [*fields, "lost_openings", *everywhere]
    for name, report in zip(("random", "rollout-5", "perfect"), reports, strict=True):
        records = read_records(tmp_path / f"games_{name}.jsonl")
        assert MatchResult(records).summary().items() <= report.items()
        assert report["games_played"] == 40 and report["optimal_move_rate"] == 1.0
        assert (report["losing_lines"], report["positions"]) == (0, 4_520)
    assert reports[0]["wins"] > 0
    assert (reports[2]["draws"], reports[2]["lost_openings"]) == (40, 0)


def test_lost_openings_are_counted_where_there_are_no_others():
    game = pyspiel.load_game("nim(pile_sizes=1;2;3,is_misere=false)")  # lost for the first seat
    perfect = PerfectPlayer(solve(game))
    (report,) = evaluate_opponents(
        perfect, {"perfect": perfect}, game, games=10, max_opening_moves=0, seed=0
    )
    assert (report["games_played"], report["duplicate_games"]) == (10, 1)
    assert report["lost_openings"] == report["as_first"]["losses"] == 5
    assert report["as_second"]["wins"] == 4


def test_opponent_runs_with_same_name_get_separate_game_files(game, tmp_path):
    player = make_opponent("random", game)
    evaluate_opponents(
        player,
        {"runs/a/mine": player, "runs/b/mine": player},
        game,
        games=2,
        max_opening_moves=0,
        seed=0,
        folder=tmp_path,
    )
    names = sorted(path.name for path in tmp_path.iterdir())
    assert names == ["games_mine_0.jsonl", "games_mine_1.jsonl"]


def test_random_play_loses_lines(game):
    report = evaluate_exhaustively(RandomPlayer(), game)
    assert report["losing_lines"] > 0
    assert (
        report["losing_lines"] == report["losing_lines_as_first"] + report["losing_lines_as_second"]
    )
    assert 0.3 < report["optimal_move_rate"] < 0.9
    assert report["lines"] > report["losing_lines"]
