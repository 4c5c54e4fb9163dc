"""The features of a board's rows, columns and diagonals."""

from itertools import product
from pathlib import Path

import pytest
import torch

import muzero
from muzero.layouts.board.lines import Lines
from tests.train.test_boards import TIC_TAC_TOE, builder
from tests.train.test_long_games import SHORT

STEPS = ((0, 1), (1, 0), (1, -1), (1, 1))


@pytest.mark.parametrize(("height", "width"), [(3, 3), (6, 7), (9, 4), (2, 5)])
def test_each_square_gets_the_features_of_the_four_lines_through_it(height, width):
    torch.manual_seed(0)
    lines = Lines(height, width, num_planes=3, hidden_size=16)
    planes = torch.rand(5, height, width, 3)
    player = torch.tensor([0, 1, 1, 0, 1])
    assert not any(each.any() for each in lines(planes.flatten(1, 2), player))
    lines.output.reset_parameters()

    expected = torch.zeros(5, height, width, len(STEPS), 2)
    for row, column, (index, (down, right)) in product(
        range(height), range(width), enumerate(STEPS)
    ):
        squares = [(row + k * down, column + k * right) for k in range(-9, 10)]
        pieces = [planes[:, y, x] for y, x in squares if 0 <= y < height and 0 <= x < width]
        if len(pieces) >= 3:
            hidden = lines.hidden(2 * sum(pieces) / max(height, width) ** 0.5).relu()
            expected[:, row, column, index] = lines.output(hidden)
    assert expected.std() > 0.01
    features, _ = lines(planes.flatten(1, 2), player)
    torch.testing.assert_close(features, expected.flatten(1, 2).flatten(2))


def test_the_score_learns_that_one_player_has_the_rows_and_the_other_the_columns():
    """Each line pays for its pairs of equal cards, and the mover's lead is the target."""
    torch.manual_seed(0)
    lines = Lines(4, 4, num_planes=5, hidden_size=32)
    optimizer = torch.optim.Adam(lines.parameters(), 0.015)
    for _ in range(300):
        cards = torch.eye(5)[torch.randint(5, (64, 4, 4))]
        player = torch.randint(2, (64,))
        rows, columns = (cards.sum(axis).square().sum((1, 2)) / 8 for axis in (2, 1))
        lead = (rows - columns) * (1 - 2 * player)
        loss = (lines(cards.flatten(1, 2), player)[1] - lead).square().mean()
        optimizer.zero_grad()
        loss.backward()
        optimizer.step()
    assert loss < 0.1 * lead.var()


@pytest.mark.medium
@pytest.mark.parametrize(("setting", "size"), [("", 32), ("network.line_size=0", 0)])
def test_init_from_keeps_the_lines_of_its_source(tmp_path, setting, size):
    source = muzero.train(*f"{TIC_TAC_TOE} {SHORT} {setting} run_dir={tmp_path}/source".split())
    for named in ("", "network=board"):
        continued = builder(f"{TIC_TAC_TOE} {named} init_from={source.folder}")
        assert continued.config.network.line_size == size
        assert (continued.network().lines is not None) == bool(size)


@pytest.mark.slow
def test_the_model_of_quarto_learns_which_moves_win(tmp_path, monkeypatch):
    """Without lines, it still misses over 90 % of them after ten minutes."""
    monkeypatch.syspath_prepend(Path(__file__).parents[2] / "scripts")
    run = muzero.train(
        "env=gym",
        "env.id=suite.hard_games.quarto:SuiteQuarto-v0",
        "evaluation=none",
        "learner.num_steps=2000",
        "seed=2",
        f"run_dir={tmp_path}/run",
    )
    assert run.metrics["model/missed_wins"][-1] < 0.1
    assert run.metrics["model/is_searched"][-1] == 1
