"""The input planes of Go and Othello."""

import numpy as np
import pytest

from muzero.config.environments import OpenSpielConfig
from muzero.envs.open_spiel.batched import OpenSpielFrames, load_game
from muzero.envs.open_spiel.games import go, othello
from tests.oracles.board_planes import go_planes, othello_planes

GAMES = {
    "go": ({"board_size": 5, "komi": 2.0}, go.PLANES, go_planes),
    "othello": ({}, othello.PLANES, othello_planes),
}


def load(name, **parameters):
    parameters = parameters or GAMES[name][0]
    config = OpenSpielConfig(name=name, game=name, parameters=parameters, encoding="features")
    game = load_game(config)
    return game, OpenSpielFrames(game, config)


def random_game(game, seed):
    """Returns the states of a game, without the terminal one."""
    rng, states = np.random.default_rng(seed), [game.new_initial_state()]
    while not states[-1].is_terminal():
        states.append(states[-1].child(rng.choice(states[-1].legal_actions())))
    return states[:-1]


def play(game, actions):
    state = game.new_initial_state()
    for action in actions:
        state.apply_action(action)
    return state


@pytest.mark.medium
@pytest.mark.parametrize("name", GAMES)
def test_planes_match_their_definitions(name):
    (game, frames), (_, names, expected_planes) = load(name), GAMES[name]
    states = [state for seed in range(4) for state in random_game(game, seed)]
    encoded = frames.frames(states)
    assert encoded.dtype == np.bool_
    assert encoded.any(axis=(0, 2, 3)).all(), "these games leave a plane untested"
    for state, frame in zip(states, encoded, strict=True):
        found = [set(map(tuple, np.argwhere(plane).tolist())) for plane in frame[:-1]]
        assert dict(zip(names, found, strict=True)) == expected_planes(state)


@pytest.mark.parametrize(("name", "count"), [("go", 8), ("othello", 4)])
def test_symmetric_games_have_symmetric_planes(name, count):
    game, frames = load(name)
    symmetries = frames.spec.symmetries
    assert len(symmetries) == count
    for state in random_game(game, 0)[::3]:
        for number in range(count):
            twin = play(game, symmetries.actions[number, state.history()])
            assert np.array_equal(frames.frame(twin), symmetries.turn(frames.frame(state), number))


def test_ko_point_is_illegal_for_one_move():
    game, frames = load("go")
    capture = [1, 2, 5, 8, 11, 12, 24, 6, 7]  # Black's stone at 7 takes White's at 6
    planes = frames.frame(play(game, capture)).reshape(-1, 25)
    assert planes[go.ILLEGAL, 6] and not planes[go.CAPTURES, 6]
    planes = frames.frame(play(game, [*capture, 20, 23])).reshape(-1, 25)
    assert planes[go.CAPTURES, 6] and not planes[go.ILLEGAL, 6]


def test_stable_discs_are_never_flipped():
    game, frames = load("othello")
    for seed in range(10):
        planes = frames.frames(random_game(game, seed))
        stable, is_white = planes[:, othello.PLANES.index("stable")], planes[:, -1]
        black = np.where(is_white, planes[:, 1], planes[:, 0])
        assert stable[-1].any()
        assert not (stable[:-1] & ~stable[1:]).any()
        assert not (stable[:-1] & (black[:-1] != black[1:])).any()


def test_largest_go_board():
    game, frames = load("go", board_size=19, komi=7.5)
    state = play(game, [0, 1, 360, 20])
    found = [set(map(tuple, np.argwhere(plane).tolist())) for plane in frames.frame(state)[:-1]]
    expected = go_planes(state)
    assert dict(zip(go.PLANES, found, strict=True)) == expected
    assert expected["one_liberty"] == {(0, 0)}
