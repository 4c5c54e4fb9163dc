"""Every declared symmetry commutes with play."""

import numpy as np
import pytest

from muzero.config.environments import OpenSpielConfig
from muzero.envs.open_spiel.batched import OpenSpielFrames, load_game
from muzero.envs.symmetry import (
    Symmetries,
    dihedral,
    edges_of_boxes,
    half_turn,
    hexagon,
    mirror_columns,
    triangle,
)

GAMES = [
    ("tic_tac_toe", {}, None, 8),
    ("mnk", {"m": 5, "n": 5, "k": 4}, None, 8),
    ("mnk", {"m": 6, "n": 4, "k": 4}, None, 4),
    ("gomoku", {"size": 6, "connect": 4}, [3, 6, 6], 8),
    ("gomoku", {"size": 5, "connect": 4, "wrap": True, "anti": True}, [3, 5, 5], 8),
    ("go", {"board_size": 3}, None, 8),
    ("go", {"board_size": 5}, None, 8),
    ("othello", {}, None, 4),
    ("hex", {"board_size": 3}, None, 2),
    ("hex", {"board_size": 5}, None, 2),
    ("hex", {"num_rows": 3, "num_cols": 5}, None, 2),
    ("hex", {"board_size": 4, "plain_obs_tensor": True}, None, 2),
    ("hex", {"board_size": 4, "swap": True}, None, 2),
    ("connect_four", {}, None, 2),
    ("connect_four", {"rows": 5, "columns": 4}, None, 2),
    ("breakthrough", {"rows": 5, "columns": 4}, None, 2),
    ("breakthrough", {}, None, 2),
    ("amazons", {"board_size": 6}, None, 2),
    ("dots_and_boxes", {}, None, 8),
    ("dots_and_boxes", {"num_rows": 2, "num_cols": 3}, None, 4),
    ("dots_and_boxes", {"num_rows": 3, "num_cols": 3, "utility_margin": True}, [3, 4, 12], 8),
    ("y", {"board_size": 5}, None, 6),
    ("havannah", {"board_size": 4}, None, 12),
    ("havannah", {"board_size": 3, "swap": True}, None, 12),
]
NAMES = ["-".join(map(str, (game[0], *game[1].values()))) for game in GAMES]


def make(name, parameters, frame_shape=None):
    config = OpenSpielConfig(
        game=name, name=name, parameters=parameters, frame_shape=frame_shape, turn_order="repeated"
    )
    game = load_game(config)
    return game, OpenSpielFrames(game, config)


def play_turned(game, frames, symmetries: Symmetries, number: int, seed: int) -> None:
    """Plays a random game and its transformed copy, and asserts that they correspond."""
    rng = np.random.default_rng(seed)
    cells, actions = symmetries.cells[number], symmetries.actions[number]
    channels = np.arange(frames.spec.frame_shape[0])
    if symmetries.channels is not None:
        channels = symmetries.channels[number]
    state, turned = game.new_initial_state(), game.new_initial_state()
    while not state.is_terminal():
        frame, turned_frame = frames.frame(state), frames.frame(turned)
        np.testing.assert_array_equal(
            frame.reshape(len(frame), -1)[channels][:, cells], turned_frame.reshape(len(frame), -1)
        )
        np.testing.assert_array_equal(symmetries.turn(frame, number), turned_frame)
        legal = state.legal_actions()
        assert sorted(actions[legal].tolist()) == turned.legal_actions()
        move = int(rng.choice(legal))
        state.apply_action(move)
        turned.apply_action(int(actions[move]))
        assert state.current_player() == turned.current_player()
        assert state.rewards() == turned.rewards()
    assert turned.is_terminal() and state.returns() == turned.returns()


@pytest.mark.parametrize(("name", "parameters", "frame_shape", "count"), GAMES, ids=NAMES)
def test_transformed_moves_give_the_transformed_game(name, parameters, frame_shape, count):
    game, frames = make(name, parameters, frame_shape)
    symmetries = frames.spec.symmetries
    assert symmetries is not None and len(symmetries) == count
    assert len({tuple(actions) for actions in symmetries.actions.tolist()}) == count
    assert (symmetries.actions[0] == np.arange(game.num_distinct_actions())).all()
    assert (symmetries.cells[0] == np.arange(symmetries.cells.shape[1])).all()
    for number in range(count):
        for seed in range(3):
            play_turned(game, frames, symmetries, number, seed)


def test_permutations_of_small_boards():
    assert len(dihedral(3, 3, 10)) == 8 and len(dihedral(2, 4, 8)) == 4
    assert dihedral(3, 3, 10).actions[:, 9].tolist() == [9] * 8  # a pass stays a pass
    assert mirror_columns(6, 7).actions[1].tolist() == [6, 5, 4, 3, 2, 1, 0]
    assert half_turn(2, 3, 7).actions[1].tolist() == [5, 4, 3, 2, 1, 0, 6]
    # One box with edges top, bottom, left, right; a quarter turn cycles them.
    box = edges_of_boxes(1, 1).actions
    assert {tuple(row) for row in box.tolist()} >= {(0, 1, 2, 3), (2, 3, 1, 0), (1, 0, 3, 2)}
    # Corners of a triangle of side 2 are its three cells; cell 3 is outside.
    assert sorted(triangle(2, 4).cells.tolist()) == [
        [0, 1, 2, 3], [0, 2, 1, 3], [1, 0, 2, 3], [1, 2, 0, 3], [2, 0, 1, 3], [2, 1, 0, 3],
    ]  # fmt: skip
    # A hexagon of radius 2: the center (4) and the two outside corners (2, 6) are unchanged.
    assert (hexagon(2, 9).cells[:, [2, 4, 6]] == [2, 4, 6]).all() and len(hexagon(2, 9)) == 12


@pytest.mark.parametrize(
    ("name", "parameters", "frame_shape"),
    [
        ("chess", {}, None),
        ("mancala", {}, None),
        ("gomoku", {"size": 5}, None),  # a flat tensor
        ("go", {"board_size": 5}, [20, 1, 5]),  # fewer cells than actions, and not the board
        ("othello", {}, [3, 4, 16]),
        ("gomoku", {"size": 3, "dims": 3, "connect": 3}, [3, 3, 9]),
    ],
)
def test_games_and_shapes_without_a_known_symmetry_declare_none(name, parameters, frame_shape):
    assert make(name, parameters, frame_shape)[1].spec.symmetries is None


def test_rectangular_hex_shape_matches_its_memory_layout():
    """OpenSpiel declares [channels, columns, rows], but the tensor is in row-major order."""
    game, frames = make("hex", {"num_rows": 2, "num_cols": 4})
    assert frames.spec.frame_shape == (10, 2, 4)
    state = game.new_initial_state()
    state.apply_action(5)
    empty = frames.frame(state)[4]
    assert np.argwhere(~empty).tolist() == [[1, 1]]
    assert str(state).splitlines()[1].split() == [".", "x", ".", "."]
