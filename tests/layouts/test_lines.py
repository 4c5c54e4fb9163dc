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
    planes = torch.rand(5, height, width, 3) * torch.tensor([1, 1, 4])  # the last can overflow
    assert not lines(planes.flatten(1, 2)).any()
    lines.output.reset_parameters()

    expected = torch.zeros(5, height, width, len(STEPS), 2)
    for row, column, (index, (down, right)) in product(
        range(height), range(width), enumerate(STEPS)
    ):
        squares = [(row + k * down, column + k * right) for k in range(-9, 10)]
        pieces = [planes[:, y, x] for y, x in squares if 0 <= y < height and 0 <= x < width]
        if len(pieces) >= 3:
            sums, side = sum(pieces), max(height, width)
            fullness = (sums / side).clamp(max=1) ** 4
            hidden = lines.hidden(torch.cat((2 * sums / side**0.5, 8 * fullness), 1)).relu()
            expected[:, row, column, index] = lines.output(hidden)
    assert expected.std() > 0.01
    torch.testing.assert_close(lines(planes.flatten(1, 2)), expected.flatten(1, 2).flatten(2))


@pytest.mark.medium
@pytest.mark.parametrize(("setting", "size"), [("", 32), ("network.line_size=0", 0)])
def test_init_from_keeps_the_lines_of_its_source(tmp_path, setting, size):
    source = muzero.train(*f"{TIC_TAC_TOE} {SHORT} {setting} run_dir={tmp_path}/source".split())
    for named in ("", "network=board"):
        continued = builder(f"{TIC_TAC_TOE} {named} init_from={source.folder}")
        assert continued.config.network.line_size == size
        assert (continued.network().lines is not None) == bool(size)


@pytest.mark.slow
@pytest.mark.parametrize("seed", [2, 3])
def test_the_model_of_quarto_learns_which_moves_win(tmp_path, monkeypatch, seed):
    """Without lines, it still misses over 90 % of them after ten minutes."""
    monkeypatch.syspath_prepend(Path(__file__).parents[2] / "scripts")
    run = muzero.train(
        "env=gym",
        "env.id=suite.hard_games.quarto:SuiteQuarto-v0",
        "evaluation=none",
        "learner.num_steps=2000",
        f"seed={seed}",
        f"run_dir={tmp_path}/run",
    )
    assert run.metrics["model/missed_wins"][-1] < 0.1
    assert run.metrics["model/is_searched"][-1] == 1
