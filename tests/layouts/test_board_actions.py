"""The outputs of a board's actions, and its count of material, against plain loops."""

from dataclasses import replace

import numpy as np
import pyspiel
import pytest
import torch

from muzero.envs.open_spiel.frames import OpenSpielFrames
from muzero.layouts.board.actions import ActionSlots
from muzero.layouts.board.layout import Board
from muzero.layouts.board.network import PlaneSums
from tests.train.test_boards import builder

SIZE = 9
NUM_ACTIONS = 20


def random_board(num_options, num_squares=1, has_pieces=False):
    """The last action has no square."""
    rng = np.random.default_rng(0)
    squares = rng.integers(SIZE, size=(2, NUM_ACTIONS, num_squares))
    options = rng.integers(num_options, size=(2, NUM_ACTIONS))
    squares[:, -1] = SIZE
    options[:, -1] = num_options
    entries = np.arange(3 * SIZE).reshape(3, SIZE)
    return Board(
        height=3,
        width=3,
        entries=np.stack([entries] * 2),
        levels=np.zeros((2, 3, 0)),
        is_binary=np.ones(3, bool),
        handover=entries[[1, 0, 2]].ravel(),
        squares=squares,
        options=options,
        pieces=np.resize([0, 1, 2, -1], NUM_ACTIONS) if has_pieces else None,
    )


@pytest.mark.parametrize(
    ("arguments", "is_sparse"),
    [((2,), False), ((2, 3), False), ((99,), True), ((99, 3), True), ((4, 1, True), True)],
)
def test_an_action_gets_the_output_of_its_option_at_its_square(arguments, is_sparse):
    board = random_board(*arguments)
    slots = ActionSlots(board)
    assert (slots.anchors is not None) == is_sparse
    torch.manual_seed(0)
    layer = torch.nn.Linear(5, board.num_square_options)
    features = torch.randn(2, SIZE, 5, requires_grad=True)
    offset = torch.randn(2, layer.out_features, requires_grad=True)
    position = torch.zeros(2, SIZE, 3)  # piece 2 has been captured
    position[[0, 0, 1, 1], [3, 7, 0, 8], [0, 1, 0, 1]] = 1.0

    expected = torch.zeros(2, NUM_ACTIONS)
    for player, action in np.ndindex(2, NUM_ACTIONS - 1):
        squares = board.squares[player, action]
        if board.pieces is not None and board.pieces[action] >= 0:
            squares = np.flatnonzero(position[player, :, board.pieces[action]].numpy())
        if len(squares):
            outputs = layer(features[player, squares]) + offset[player]
            expected[player, action] = outputs[:, board.options[player, action]].max()

    found = slots(layer, features, position, slots.locate(position, torch.arange(2)), offset)
    torch.testing.assert_close(found, expected)
    inputs = features, offset, *layer.parameters()
    gradients = (torch.autograd.grad(x.square().sum(), inputs) for x in (found, expected))
    torch.testing.assert_close(*gradients)


@pytest.mark.medium
def test_ultimate_tic_tac_toe_places_a_cell_and_the_choice_of_a_board():
    built = builder("env=open_spiel env.game=ultimate_tic_tac_toe")
    network = built.network()
    game = pyspiel.load_game("ultimate_tic_tac_toe")
    frames = OpenSpielFrames(game, built.config.env)
    state = game.new_initial_state()
    # Choose the top right board, mark its cell 5, and answer in cell 7 of board 5.
    for action, square in [(2, (1, 7)), (5, (1, 8)), (7, (5, 7))]:
        position, player = network.view(torch.tensor(frames.frames([state])).float())
        played = network.transition.squares(position, player, torch.tensor([action]))
        assert divmod(played.item(), 9) == square
        assert network.slots.locate(position, player)[0, action] == played.item()
        state.apply_action(action)


def test_plane_sums_count_the_lead_in_pieces_and_a_score_once():
    board = random_board(1)
    position = torch.zeros(1, SIZE, 3)
    position[0, :4, 0] = 1.0
    position[0, 4, 1:] = 1.0
    sums = PlaneSums(board, 3)
    sums.weight.data = torch.tensor([2.0, 0.0, 5.0])  # the last plane belongs to neither side
    assert sums(position).tolist() == [[-3.0, 0.0, 3.0]]

    scores = PlaneSums(replace(board, entries=board.entries // SIZE, pools_numbers=True), 3)
    scores.weight = sums.weight
    assert scores(torch.eye(3)[:1].expand(1, SIZE, 3))[0].tolist() == pytest.approx([-1, 0, 1])
