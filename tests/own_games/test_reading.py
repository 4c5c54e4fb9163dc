"""How the trainer reads a game as it is written, and how it draws that for a person."""

from functools import cache

import numpy as np
import pytest
import torch

from muzero.cli.check_env import main as check_env
from muzero.config.compose import compose
from muzero.envs.check_rewards import check_rewards
from muzero.envs.gym.check_game import game_warnings
from muzero.envs.gym.game import GymPosition
from muzero.envs.registry import describe_env, make_reader
from muzero.envs.task.probe import Probe
from muzero.layouts.board.actions import ActionSquares
from muzero.layouts.board.planes import split_levels
from muzero.layouts.board.transition import ChangeTransition
from muzero.layouts.board.view import BoardView
from muzero.network.changes.categorical import Change
from muzero.network.transition import Outcome
from tests.own_games.games import Cram, after, game_of, id_of


@cache
def task_of(name):
    config = compose(["env=gym", f"env.id={id_of(name)}", "targets.discount=1.0"])
    config.env = describe_env(config.env)
    return Probe().describe(config, "any")


def reader_of(name):
    game = game_of(name, task_of(name))
    return game, make_reader(game)


def positions(game, seed=0):
    """Returns the positions of a random game, with the action that followed."""
    line = game.random_game(seed, 100).line()
    return [(GymPosition(game, each.parent), each.action) for each in line[1:]]


@pytest.mark.parametrize(
    ("name", "side", "options", "symmetries"),
    [
        ("Isolation", 6, 8, 8),
        ("Climb", 4, 16, 8),
        ("FlatClimb", 4, 16, 8),
        ("Boxes", 4, 2, 8),
        ("Cram", 5, 2, 8),
        ("Pawns", 7, None, 2),
        ("FixedBoxes", 4, 2, 8),
        ("Islands", 5, None, 2),
    ],
)
@pytest.mark.medium
def test_board_and_symmetries_are_found(name, side, options, symmetries):
    task = task_of(name)
    assert (task.layout, task.found.height, task.found.width) == ("board", side, side)
    assert options in (None, task.found.num_square_options)
    assert len(task.symmetries.actions) == symmetries


@pytest.mark.medium
@pytest.mark.parametrize("name", ["Islands", "IslandsWithTurn", "PawnsWithTurn"])
def test_both_players_see_the_same_start_despite_a_one_hot_phase_or_turn(name):
    game, _ = reader_of(name)
    board = game.spec.state_layout
    frame = torch.tensor(after(game, 0).node.frame).float() * game.spec.observation_scale
    frames = frame.repeat(2, 1)
    frames[:, -1] = torch.tensor([0.0, 1.0])
    seen, _ = BoardView(board)(frames)
    assert torch.equal(seen[0][:, ~board.is_number], seen[1][:, ~board.is_number])


@pytest.mark.medium
@pytest.mark.parametrize("name", ["Islands", "IslandsWithTurn", "PawnsWithTurn", "FixedBoxes"])
def test_a_move_changes_few_entries_in_the_view_of_its_player(name):
    game, _ = reader_of(name)
    view = BoardView(game.spec.state_layout)
    states = [state for state, _ in positions(game)][1:]
    frames = torch.tensor(np.array([each.node.frame for each in states])).float()
    seen, players = view(frames * game.spec.observation_scale)
    results = view.hand_over(seen[1:], (players[1:] != players[:-1]).long())
    changed = (results != seen[:-1])[..., ~game.spec.state_layout.is_number].sum((1, 2))
    assert changed.min() >= 1 and changed.max() <= 3


@pytest.mark.medium
def test_the_caption_shows_the_phase_and_the_turn_of_both_players():
    game, reader = reader_of("IslandsWithTurn")
    for state, _ in positions(game):
        env = game.row_at(state.node).unwrapped
        expected = f"phase: {env.phase}; turn: {env.player};"
        assert expected in reader.read(state).as_text()


@pytest.mark.medium
def test_the_caption_shows_the_faces_of_dice():
    game, reader = reader_of("Crosshair")
    for state, _ in positions(game):
        first, second = game.row_at(state.node).unwrapped.dice
        assert reader.read(state).caption.startswith(f"dice: {first} {second}")


@pytest.mark.medium
def test_a_board_that_is_read_as_counts_gets_advice():
    task = task_of("CountedIslands")
    assert task.layout == "counts" and "muzero-check-env" in task.fallbacks[0]
    assert "Discrete with many values" in task.lines()[0]


@pytest.mark.medium
def test_actions_of_a_piece_are_played_on_its_square():
    game, _ = reader_of("Climb")
    board = game.spec.state_layout
    view, squares = BoardView(board), ActionSquares(board)
    for state, action in positions(game):
        row, column = game.row_at(state.node).unwrapped.squares(action)[0]
        frame = torch.tensor(state.node.frame[None]).float() * game.spec.observation_scale
        assert squares(*view(frame), torch.tensor([action])).item() == 4 * row + column


@pytest.mark.medium
@pytest.mark.parametrize("name", ["Climb", "FlatClimb"])
def test_pieces_keep_their_colour_and_moves_are_clicked_in_order(name):
    game, reader = reader_of(name)
    for state, _ in positions(game):
        env = game.row_at(state.node).unwrapped
        workers, heights = list(env.workers), env.heights.ravel().copy()
        expected = {x: [4 * r + c for r, c in env.squares(x)] for x in state.legal_actions()}
        board = reader.read(state)
        assert [board.cells[4 * r + c].player for r, c in workers] == [0, 0, 1, 1]
        digits = [x.token.lstrip("XOAB") if x else "" for x in board.cells]
        assert digits == [str(height or "") for height in heights]
        paths = {x: reader.describe(state, board, x).cells for x in expected}
        assert all(len(path) > 1 and path == expected[x][: len(path)] for x, path in paths.items())
        assert len(set(map(tuple, paths.values()))) == len(paths)


@pytest.mark.medium
def test_edges_and_scores_are_shown_and_moves_have_distinct_names():
    game, reader = reader_of("Boxes")
    state = after(game, 0, 0, 3, 12, 13)  # the second player closes a box
    board = reader.read(state)
    assert board.as_text().splitlines() == [
        "   a  b  c  d",
        "1 ab  b  .  .",
        "2  a  .  .  .",
        "3  .  .  .  .",
        "4  .  .  .  .",
        "scores: 0 1; a = across; b = down",
    ]
    names = {reader.describe(state, board, x).name for x in state.legal_actions()}
    assert len(names) == 20 and {"b2=a", "b2=b", "d1"} <= names


@pytest.mark.medium
def test_placements_are_clicked_on_their_squares():
    game, reader = reader_of("Cram")
    state = after(game, 0, 3)
    for action in state.legal_actions():
        cells = reader.describe(state, reader.read(state), action).cells
        assert cells and cells == list(Cram.PLACES[action][: len(cells)])


def test_last_position_is_drawn_from_the_same_side():
    game, reader = reader_of("Isolation")
    end = game.random_game(1, 100)
    knights = game.row_at(end).unwrapped.knights
    cells = reader.read(GymPosition(game, end)).cells
    assert [cells[6 * row + column].token for row, column in knights] == ["X", "O"]


def test_a_game_without_a_board_shows_its_own_text_and_names(capsys):
    game = game_of("Race")
    reader = make_reader(game)
    state = after(game, 0, 0, 0, 0)
    board = reader.read(state)
    assert board.as_text() == "<i>2</i> to 1"
    assert reader.describe(state, board, 1) == ("<b>roll</b>", "<b>roll</b>", [])
    assert capsys.readouterr().out == ""


@pytest.mark.parametrize(
    ("name", "message"),
    [
        ("LosersReward", "the last move had a negative reward"),
        ("FirstPlayersWins", "only the last moves of player 0"),
        ("Locked", "need copies"),
    ],
)
def test_usual_mistakes_are_reported(name, message):
    game = game_of(name)
    (warning,) = *check_rewards(game.config).warnings, *game_warnings(game)
    assert message in warning


@pytest.mark.medium
def test_check_env_shows_how_the_game_was_read(capsys):
    check_env(["env=gym", f"env.id={id_of('Isolation')}"])
    printed = capsys.readouterr().out
    assert "has 2 player(s)" in printed and "a = blocked" in printed
    assert " to move after " in printed and printed.endswith("no problem found\n")
    assert np.char.count(printed.partition("a = blocked")[0][-110:], ["X", "O"]).tolist() == [1, 1]


@pytest.mark.medium
def test_a_score_is_predicted_and_counted_as_one_number():
    board = task_of("Boxes").found
    transition = ChangeTransition(board, board.num_planes, pools=False)
    torch.nn.init.normal_(transition.change.weight)
    position = torch.zeros(1, board.num_cells, board.num_planes)
    position[0, 3, 0] = 1.0
    change = transition(position, torch.tensor([0]), torch.tensor([5]))
    spread = change.position[0].std(0)
    assert board.is_number.sum() == 18
    assert (spread[board.is_number] < 1e-4).all()

    wrong = transition.errors(Change(torch.zeros_like(position), None), Outcome(position))[0].sum(0)
    np.testing.assert_allclose(wrong[0], board.num_cells * wrong[board.is_number], rtol=1e-5)


def test_a_plane_of_the_turn_becomes_flags():
    player = np.arange(6.0) % 2
    frames = np.column_stack([np.eye(6, 9), np.tile(1 - 2 * player[:, None], 9), player])
    planes = split_levels(np.arange(18).reshape(2, 3, 3), frames.astype(np.float32))
    assert planes.is_binary[:3].all()
    assert planes.read(frames)[:2, 1:, 0].tolist() == [[0, 1, 0], [1, 0, 0]]
