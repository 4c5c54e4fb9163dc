import pyspiel
import pytest

from muzero.evaluation.exact import exhaustive, position_key, require_solution, solve
from muzero.evaluation.players import PerfectPlayer
from tests.oracles import tictactoe
from tests.oracles.dots_and_boxes import DotsAndBoxes


class HistoryPlayer:
    """Plays `choose(moves)`, where `moves` is the game's history."""

    def __init__(self, choose, num_frames=1):
        self.choose, self.num_frames, self.num_asked = choose, num_frames, 0

    def select(self, states, seeds):
        self.num_asked += len(states)
        return [self.choose(tuple(state.history())) for state in states]


def lowest(moves):
    return tictactoe.legal(moves)[0]


def zigzag(moves):
    """Choose a move that depends on both the position and the last move."""
    actions = tictactoe.legal(moves)
    return actions[-1 if moves and moves[-1] % 2 else 0]


def test_tic_tac_toe_has_its_known_numbers_of_positions(solution):
    assert len(solution.values) == 5_478
    assert solution.num_positions == 4_520
    states = list(solution.positions)
    assert len({position_key(state) for state in states}) == 4_520
    assert not any(state.is_terminal() for state in states)
    assert states[0].history() == []


def test_every_value_and_optimal_move_agrees_with_plain_python(solution):
    for state in solution.positions:
        moves = tuple(state.history())
        assert solution.value(state) == tictactoe.value(moves)
        best = [
            a
            for a in tictactoe.legal(moves)
            if -tictactoe.value((*moves, a)) == tictactoe.value(moves)
        ]
        assert solution.optimal_actions(state) == best


@pytest.mark.parametrize(
    ("name", "winner"),
    [
        ("nim(pile_sizes=1;2;3,is_misere=false)", -1),  # xor of the piles is 0
        ("nim(pile_sizes=1;2;4,is_misere=false)", 1),
        ("nim(pile_sizes=1;1,is_misere=true)", 1),
        ("hex(board_size=3)", 1),
    ],
)
def test_other_games_with_known_winners(name, winner):
    game = pyspiel.load_game(name)
    assert solve(game).value(game.new_initial_state()) == winner


def test_solution_is_cached(game, solution):
    assert solve(pyspiel.load_game("tic_tac_toe")) is solution


@pytest.mark.parametrize("name", ["connect_four", "chess"])
def test_large_games_are_rejected_with_suggested_alternative(name):
    game = pyspiel.load_game(name)
    assert solve(game, max_positions=5_000) is None
    with pytest.raises(ValueError, match=rf"evaluation\.exhaustive.*5,000.*{name}.*rollout:1000"):
        require_solution(game, "evaluation.exhaustive", max_positions=5_000)


@pytest.mark.slow
def test_connect_four_is_too_large_by_default():
    with pytest.raises(ValueError, match="200,000"):
        require_solution(pyspiel.load_game("connect_four"), "evaluation.opponents: perfect")


@pytest.mark.parametrize(
    ("name", "reason"),
    [
        ("pig", "no chance"),
        ("kuhn_poker", "perfect information"),
        ("matrix_rps", "turns"),
        ("2048", "two players"),
    ],
)
def test_unsupported_game_types_are_rejected(name, reason):
    with pytest.raises(ValueError, match=f"exact play needs.*{reason}"):
        solve(pyspiel.load_game(name))


@pytest.mark.parametrize("choose", [lowest, lambda moves: tictactoe.legal(moves)[-1]])
def test_line_counts_of_fixed_player_match_enumeration(solution, choose):
    report = exhaustive(HistoryPlayer(choose), solution)
    expected = [tictactoe.lines(choose, seat) for seat in (0, 1)]
    assert report.losing_lines_by_seat == tuple(lost for lost, _ in expected)
    assert report.lines_by_seat == tuple(count for _, count in expected)
    assert report.losing_lines == sum(lost for lost, _ in expected) > 0
    kept = [
        -tictactoe.value((*moves, choose(moves))) == tictactoe.value(moves)
        for moves in (tuple(state.history()) for state in solution.positions)
    ]
    assert report.optimal_move_rate == sum(kept) / 4_520


def test_two_frame_player_is_queried_once_per_position_pair(solution):
    player = HistoryPlayer(zigzag, num_frames=2)
    report = exhaustive(player, solution)
    expected = [tictactoe.lines(zigzag, seat) for seat in (0, 1)]
    assert report.losing_lines_by_seat == tuple(lost for lost, _ in expected)
    assert report.lines_by_seat == tuple(count for _, count in expected)
    # Treating the same player as a single-frame player gives a different policy.
    assert exhaustive(HistoryPlayer(zigzag), solution).losing_lines != report.losing_lines


def test_every_position_is_queried_once(solution):
    player = HistoryPlayer(lowest)
    exhaustive(player, solution)
    assert player.num_asked == 4_520


@pytest.mark.parametrize(
    "name",
    [
        "tic_tac_toe",
        *(f"dots_and_boxes(num_rows={r},num_cols={c})" for r, c in ((1, 1), (1, 2), (2, 2))),
    ],
)
def test_perfect_play_is_perfect_everywhere_even_in_a_lost_seat(name):
    solution = solve(pyspiel.load_game(name))
    report = exhaustive(PerfectPlayer(solution), solution)
    assert report.optimal_move_rate == 1.0
    assert report.losing_lines == 0 and report.losing_lines_by_seat == (0, 0)
    assert report.positions == solution.num_positions
    assert min(report.lines_by_seat) > 0


def boxes(rows, columns):
    """Dots and boxes, where a player may move several times in a row."""
    game = pyspiel.load_game(f"dots_and_boxes(num_rows={rows},num_cols={columns})")
    return solve(game), DotsAndBoxes(rows, columns)


def test_every_value_and_optimal_move_of_four_boxes_agrees_with_plain_python():
    solution, oracle = boxes(2, 2)
    assert solution.num_positions == 5_531
    repeated = 0
    for state in solution.positions:
        moves = tuple(state.history())
        player = state.current_player()
        assert player == oracle.standing(moves)[0]
        assert solution.value(state) == oracle.result(moves, player)
        assert solution.optimal_actions(state) == oracle.optimal(moves)
        repeated += any(oracle.closed(frozenset(moves), edge) for edge in oracle.legal(moves))
    assert repeated > 1_000
    assert oracle.result((), 0) == 1  # so that player 1 is lost from the start


@pytest.mark.parametrize(
    "pick",
    [
        lambda count, player, lead: 0,
        lambda count, player, lead: count - 1,
        lambda count, player, lead: (3 * count + player + lead) % count,
    ],
)
@pytest.mark.parametrize(("rows", "columns"), [(1, 1), (1, 2)])
def test_lines_are_counted_where_a_player_moves_again(rows, columns, pick):
    solution, oracle = boxes(rows, columns)

    def choose(moves):
        """Choose the same move in positions with the same string, whoever drew which edge."""
        legal, (player, lead) = oracle.legal(moves), oracle.standing(moves)
        return legal[pick(len(legal), player, lead)]

    report = exhaustive(HistoryPlayer(choose), solution)
    expected = [oracle.lines(choose, seat) for seat in (0, 1)]
    assert report.losing_lines_by_seat == tuple(lost for lost, _ in expected)
    assert report.lines_by_seat == tuple(count for _, count in expected)
    kept = [
        choose(moves) in oracle.optimal(moves)
        for moves in (tuple(state.history()) for state in solution.positions)
    ]
    assert report.optimal_move_rate == pytest.approx(sum(kept) / len(kept))
