"""Moves from one square to another are scored by both squares, without a dense head."""

import re
from dataclasses import replace

import numpy as np
import pyspiel
import pytest
import torch

import muzero
from muzero.envs.open_spiel.games.chess_moves import uci_move
from muzero.layouts.board.action_layouts import Moves
from muzero.layouts.board.destinations import find_destinations
from muzero.layouts.board.move_head import PAIR_GAIN, MoveHead
from tests.layouts.test_board_actions import NUM_ACTIONS, SIZE, random_board
from tests.train.test_algorithm import adapted
from tests.train.test_boards import TIC_TAC_TOE, builder
from tests.train.test_long_games import SHORT

CHESS = "env=open_spiel env.game=chess"
CLOBBER = "env=open_spiel env.game=clobber"


def found_after(*changes):
    """Each square has two options, and each move is an action followed by what it changed."""
    actions = np.tile(np.arange(2 * SIZE), (2, 1))
    board = replace(random_board(2), squares=actions[..., None] // 2, options=actions % 2)
    changed = np.array([np.isin(np.arange(SIZE), squares) for _, *squares in changes])
    played = np.array([action for action, *_ in changes])
    return find_destinations(board, Moves(np.zeros_like(played), played, changed))


def test_a_jump_leads_to_where_it_lands_and_never_around_the_edge():
    destinations = found_after((0, 0, 1, 2), (6, 3, 4, 5), (1, 0, 3))
    assert destinations[0, 0::2].tolist() == [2, 9, 9, 5, 9, 9, 8, 9, 9]
    assert destinations[1, 1::2].tolist() == [3, 4, 5, 6, 7, 8, 9, 9, 9]


def test_placed_stones_and_their_captures_have_no_destinations():
    assert found_after((0, 0), (0, 0, 1), (2, 1), (1, 0, 3)) is None


@pytest.mark.parametrize("is_shared", [False, True])
def test_a_move_gets_the_product_of_its_squares_and_a_pass_its_dense_output(is_shared):
    board = random_board(2)
    destinations = np.random.default_rng(1).integers(SIZE + 1, size=(2, NUM_ACTIONS))
    rows = [0, 0] if is_shared else [0, 1]
    board = replace(board, squares=board.squares[rows], destinations=destinations[rows])
    torch.manual_seed(0)
    head = MoveHead(board, 5)
    head.query = torch.nn.Linear(5, 5)
    features = torch.rand(2, SIZE, 5)
    dense = torch.randn(2, 1)

    expected = torch.cat((torch.zeros(2, NUM_ACTIONS - 1), dense), 1)
    for player, action in np.argwhere(board.destinations[:, :-1] < SIZE):
        query = head.query(features[player, board.squares[player, action, 0]])
        destination = features[player, board.destinations[player, action]]
        expected[player, action] = PAIR_GAIN * query @ destination
    torch.testing.assert_close(head(features, torch.arange(2), dense), expected)


@pytest.mark.medium
def test_chess_moves_lead_to_the_squares_of_their_notation():
    board = builder(CHESS).spec.state_layout
    game = pyspiel.load_game("chess")
    position = "k7/8/8/1n5p/3Q4/8/2p3N1/B3K2R {} - - 0 1"
    distances = set()
    for side in "wb":
        state = game.new_initial_state(position.format(side))
        player = state.current_player()
        for action in state.legal_actions():
            text = uci_move(state, action)
            expected = [8 * (int(y) - 1) + ord(x) - 97 for x, y in re.findall(r"(.)(\d)", text)]
            squares = [board.squares[player, action, 0], board.destinations[player, action]]
            if len(text) == 4 or text[4] == "q":  # random games may miss an underpromotion
                assert (board.entries[player, 0, squares] % 64).tolist() == expected, text
                distances.add(abs(expected[0] // 8 - expected[1] // 8))
    assert distances >= {0, 1, 2, 3, 4}


@pytest.mark.medium
def test_only_games_with_such_moves_get_it():
    assert adapted(CLOBBER).network.move_head and not adapted(TIC_TAC_TOE).network.move_head
    assert builder(CHESS).network().tower.head.output.out_features < 20
    with pytest.raises(ValueError, match=r"move_head is true, but .* set it to false"):
        builder(f"{TIC_TAC_TOE} network.move_head=true").network()


@pytest.mark.medium
@pytest.mark.parametrize("has_head", [False, True])
def test_init_from_keeps_the_head_of_its_source(tmp_path, has_head):
    source = muzero.train(
        *f"{CLOBBER} {SHORT} network.move_head={has_head} run_dir={tmp_path}/source".split()
    )
    continued = builder(f"{CLOBBER} init_from={source.folder}")
    assert continued.config.network.move_head == has_head
    assert (continued.network().policy_moves is not None) == has_head
