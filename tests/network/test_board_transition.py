"""`BoardTransition` follows the geometry of the board, and learns Othello's flips."""

import itertools

import numpy as np
import pytest
import torch
from torch.nn import functional as F

from muzero.config.compose import compose
from muzero.envs.registry import make_env
from muzero.frozen.networks.board_transition import BoardTransition
from muzero.frozen.networks.rays_othello import GATE_GAIN, LineScan, MoveRays
from muzero.frozen.networks.regions_go import RegionCounts
from muzero.network.squares import DIRECTIONS

HEIGHT, WIDTH = 3, 5
SQUARES = list(itertools.product(range(HEIGHT), range(WIDTH)))


@torch.no_grad()
def test_rays_change_only_the_lines_through_the_move():
    torch.manual_seed(0)
    actions = torch.arange(len(SQUARES) + 1)
    change = MoveRays(2, HEIGHT, WIDTH)(torch.rand(len(actions), len(SQUARES), 2), actions)
    for action, (row, column) in enumerate(SQUARES):
        offsets = [(abs(y - row), abs(x - column)) for y, x in SQUARES]
        on_a_line = [dy + dx > 0 and (dy == dx or dy * dx == 0) for dy, dx in offsets]
        assert change[action].any(1).tolist() == on_a_line
    assert not change[-1].any()  # the pass


@torch.no_grad()
def test_scan_equals_a_recurrence_along_each_line():
    torch.manual_seed(0)
    scan, squares = LineScan(3, 4, 5, HEIGHT, WIDTH), torch.randn(2, len(SQUARES), 3)
    keep, add, send = ((GATE_GAIN * gate(squares)).sigmoid() for gate in scan.gates)
    messages = scan.messages(squares)
    for (index, (down, right)), (row, column) in itertools.product(enumerate(DIRECTIONS), SQUARES):
        state = expected = torch.zeros(2, 4)
        for distance in range(WIDTH, 0, -1):
            if (earlier := (row - distance * down, column - distance * right)) in SQUARES:
                at = SQUARES.index(earlier)
                state = keep[:, at] * state + add[:, at]
                expected = send[:, at] * state
        torch.testing.assert_close(messages[index, row * WIDTH + column], expected)


def test_region_counts_equal_a_flood_fill():
    generator = torch.Generator().manual_seed(0)
    contents = torch.randint(3, (40, len(SQUARES)), generator=generator)
    contents[0] = 0
    contents[1] = torch.tensor([1, 0, 1, 1, 1, 1, 0, 1, 0, 1, 1, 1, 1, 0, 1])  # a winding region
    other = torch.randint(2, (*contents.shape, 1), generator=generator)
    squares = torch.cat((F.one_hot(contents), other), 2).float()
    counts = RegionCounts(4, 2, 1, HEIGHT, WIDTH).counts(squares)
    offsets = torch.tensor(SQUARES)[:, None] - torch.tensor(SQUARES)
    is_near = offsets.abs().sum(2) <= 1
    for board, start in itertools.product(range(len(contents)), range(len(SQUARES))):
        touched = is_near[start]
        for _ in SQUARES:
            touched = is_near[touched & (contents[board] == contents[board, start])].any(0)
        assert torch.equal(counts[board, start], squares[board, touched].sum(0))


@pytest.mark.slow
def test_learns_the_discs_after_unseen_othello_moves():
    env = make_env(compose(["experiment=othello_frames"]).env, 64)
    now, rng, moves = env.reset(0), np.random.default_rng(0), []
    for _ in range(50):
        frame, action = now.frame.copy(), env.spec.actions.random_moves(now.legal, rng)
        now = env.step(action)
        moves.append((frame[:, :3], action, now.frame[:, :3].copy()))
    # The games are the first axis, so the last 400 moves are from other games than the rest.
    frame, action, following = (
        torch.tensor(np.stack(part, 1)).flatten(0, 1) for part in zip(*moves, strict=True)
    )
    frame, action = frame.float(), action.long()
    torch.manual_seed(0)
    transition = BoardTransition((3, 8, 8), width=8, num_blocks=0, scan_size=0)
    optimizer = torch.optim.Adam(transition.parameters(), 1e-2)
    for rows in torch.randint(len(frame) - 400, (500, 32)):
        optimizer.zero_grad()
        for logits in transition(frame[rows], action[rows]):
            F.binary_cross_entropy_with_logits(logits, following[rows].float()).backward()
        optimizer.step()
    _, logits = transition(frame[-400:], action[-400:])
    assert ((logits > 0.0) == following[-400:]).flatten(1).all(1).float().mean() > 0.8
