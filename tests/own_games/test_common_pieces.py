"""How a board is read whose pieces belong to neither player, or have several traits."""

import re
from pathlib import Path

import numpy as np
import pytest

from muzero.cli.check_env import main as check_env
from muzero.config.compose import compose
from muzero.envs.registry import describe_env
from muzero.envs.task.games import Games
from muzero.envs.task.probe import Probe
from muzero.layouts.board.detection import find_channels
from muzero.layouts.board.planes import find_opposite, split_levels, with_constants

NUM_CARDS = 30


def games_with_common_cards(seed):
    """Each move puts a stone on 4x4 squares, and takes a card from a common supply."""
    rng = np.random.default_rng(seed)
    frames = []
    for _ in range(100):
        stones, cards = np.zeros((2, 16)), np.ones(NUM_CARDS)
        for move, (square, card) in enumerate(
            zip(rng.permutation(16), rng.permutation(NUM_CARDS), strict=False)
        ):
            frames.append(np.concatenate([stones.ravel(), cards, [move % 2]]))
            stones[move % 2, square] = 1
            cards[card] = 0
    numbers, moves = np.divmod(np.arange(len(frames)), 16)
    return Games(numbers, np.array(frames, np.float32), None, moves % 2, None, None, None)


@pytest.mark.parametrize("seed", range(5))
def test_view_swaps_the_stones_but_no_cards_of_a_common_supply(seed):
    games = games_with_common_cards(seed)
    channels = with_constants(np.arange(32).reshape(2, 4, 4), 32 + NUM_CARDS)
    planes = split_levels(channels, games.frames)
    view = find_opposite(planes, planes.read(games.frames), games)
    assert view.planes.tolist() == [1, 0, *range(2, 2 + NUM_CARDS)]


@pytest.mark.medium
def test_cube_in_a_dict_gets_the_axis_of_its_traits_and_one_view(monkeypatch):
    monkeypatch.syspath_prepend(Path(__file__).parents[2] / "scripts")
    settings = ["env=gym", "env.id=suite.hard_games.quarto:SuiteQuarto-v0", "targets.discount=1.0"]
    assert find_channels(describe_env(compose(settings).env)) == "last"

    config = compose([*settings, "env.channels=last"])
    config.env = describe_env(config.env)
    task = Probe().describe(config, "any")
    board = task.found
    assert len(task.symmetries.actions) == 8
    assert board.squares[0, :16, 0].tolist() == list(range(16))
    assert np.array_equal(*board.entries)
    assert np.array_equal(*board.levels, equal_nan=True)


@pytest.mark.medium
def test_check_shows_the_cube_as_a_run_reads_it(monkeypatch, capsys):
    monkeypatch.syspath_prepend(Path(__file__).parents[2] / "scripts")
    check_env(["env=gym", "env.id=suite.hard_games.quarto:SuiteQuarto-v0"])
    printed = capsys.readouterr().out
    assert "fit env.channels=last" in printed and "8 symmetries" in printed
    # The traits of the piece in hand are -1 or 1.
    assert re.search(r"hand: (-?1 ){3}-?1;", printed)
