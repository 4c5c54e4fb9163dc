"""The transition for captured groups, many kinds of pieces, and counters."""

from dataclasses import replace
from importlib import import_module
from unittest import mock

import numpy as np
import pytest
import torch
from scipy import ndimage

import muzero
from muzero.config.learner import LearnerConfig
from muzero.layouts.board.planes import Mirror, find_counter_steps
from muzero.layouts.board.regions import RegionPooling
from muzero.learner.optimizer import make_optimizer
from muzero.network.transition import Outcome
from tests.train.test_boards import TIC_TAC_TOE, builder
from tests.train.test_long_games import SHORT, random_moves

GO = "env=open_spiel env.game=go env.parameters.board_size=5"
CHESS = "env=open_spiel env.game=chess"


@pytest.mark.parametrize("shape", [(3, 7), (9, 9), (19, 19)])
def test_pooled_ones_are_the_sizes_of_connected_components(shape):
    snake = np.ones(shape, bool)
    snake[1::4, :-1] = False
    snake[3::4, 1:] = False
    boards = np.stack([snake, *(np.random.default_rng(0).random((200, *shape)) < 0.6)])
    board = replace(
        builder(TIC_TAC_TOE).spec.state_layout,
        height=shape[0],
        width=shape[1],
        is_binary=np.ones(1, bool),
    )
    position = torch.tensor(boards).float().flatten(1)[..., None]
    for stones, pooled in zip(boards, RegionPooling(board)(position, position), strict=True):
        labels = ndimage.label(stones)[0].ravel()
        assert pooled[:, 0].tolist() == (np.bincount(labels)[labels] * (labels > 0)).tolist()


def test_only_uniform_planes_that_step_or_reset_are_counters():
    series = [[0, 0.25, 0.5, 0], [3, 2, 2, 1], [0, 1, 4, 5], [0, 0, 0, 0], [0, 1, 0, 1]]
    boards = np.array(series).T[..., None].repeat(2, 2)
    boards[1, 4, 1] = 0
    assert find_counter_steps(boards[:-1], boards[1:]).tolist() == [0.25, 1, 0, 0, 0]


@pytest.mark.medium
def test_only_games_that_need_it_get_the_pooled_transition():
    games = GO, CHESS, TIC_TAC_TOE, "env=open_spiel env.game=othello"
    assert [builder(each).config.network.pooled_transition for each in games] == [1, 1, 0, 0]


@pytest.mark.medium
def test_both_chess_players_see_the_same_start_and_play_from_the_same_squares():
    network = builder(CHESS).network()
    start, _ = network.observe(random_moves(CHESS, 1, 1)[0])
    board = builder(CHESS).spec.state_layout
    assert torch.equal(network.hand_over(start, torch.ones(1).long()), start)
    assert (board.squares[0] == board.squares[1]).all() and board.num_square_options == 73


@pytest.mark.medium
@pytest.mark.parametrize(("command", "least"), [(GO, 0.98), (CHESS, 0.9)])
def test_next_positions_of_unseen_moves_are_exact(command, least):
    network = builder(command).network()
    transition = network.transition
    seen, action, following, _ = random_moves(command, 300, 32)
    position, player = network.observe(seen)
    real = network.hand_over(network.observe(following)[0], torch.ones_like(player))
    rng = np.random.default_rng(0)
    unseen, trained = np.split(rng.permutation(len(action)), [500])

    optimizer = make_optimizer(transition, LearnerConfig(optimizer="muon", weight_decay=0.06), ())
    for rate in np.linspace(0.015, 0.001, 400):
        rows = rng.choice(trained, 64)
        prediction = transition(position[rows], player[rows], action[rows])
        optimizer.zero_grad()
        transition.losses(prediction, Outcome(real[rows]))["next_frame"].mean().backward()
        for group in optimizer.param_groups:
            group["lr"] = rate
        optimizer.step()

    state = transition.outcome(transition(position[unseen], player[unseen], action[unseen])).state
    assert ((state - real[unseen]).abs().amax((1, 2)) < 1e-4).float().mean() > least


@pytest.mark.medium
def test_init_from_keeps_the_transition_and_the_view_of_its_source(tmp_path):
    plain = Mirror(np.arange(3), np.arange(9))
    command = f"{TIC_TAC_TOE} {SHORT} network.pooled_transition=true learner.bfloat16=true"
    with mock.patch.object(
        import_module("muzero.layouts.board.detection"), "find_view", lambda *_: plain
    ):
        run = muzero.train(*command.split(), f"run_dir={tmp_path}/run")
    continued = builder(f"{TIC_TAC_TOE} init_from={run.folder}")
    assert continued.config.network.pooled_transition
    assert continued.spec.state_layout.handover.tolist() == list(range(27))
    assert builder(TIC_TAC_TOE).spec.state_layout.handover.tolist() != list(range(27))
