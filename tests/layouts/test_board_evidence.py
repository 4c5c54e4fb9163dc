"""Which actions get a square, and which boards are certain."""

from functools import cache

import numpy as np
import pytest

from muzero.config.compose import compose
from muzero.envs.registry import describe_env
from muzero.envs.task.probe import Probe
from muzero.layouts.arrays import Array, keeps_values
from muzero.layouts.board.action_layouts import ActionLayout, Moves, with_reliable_squares
from muzero.layouts.board.planes import with_constants
from tests.own_games.games import id_of
from tests.own_games.lists import command

SIZE = 9


def placed(options, *kinds):
    """Action `a` is on the square `a`. A kind is an action, the square it changes and a count."""
    squares = np.tile(np.arange(len(options))[:, None], (2, 1, 1))
    actions, changes, counts = np.array(kinds).T
    actions = actions.repeat(counts)
    changed = changes.repeat(counts)[:, None] == np.arange(SIZE)
    moves = Moves(np.arange(len(actions)) % 2, actions, changed)
    layout = with_reliable_squares(ActionLayout(squares, np.array(options), ""), moves)
    assert (layout.squares[0] == layout.squares[1]).all()
    return np.flatnonzero(layout.squares[0, :, 0] < SIZE).tolist()


@pytest.mark.parametrize("changed", [SIZE, 5], ids=["nothing", "another square"])
def test_an_action_that_does_not_change_its_square_loses_it(changed):
    assert placed([0, 0, 0], (0, 0, 200), (1, changed, 20)) == [0, 2]


def test_an_action_keeps_its_square_despite_a_few_misses_or_many_failures():
    assert placed([0, 0, 0], (0, 0, 200), (1, 5, 4), (2, 2, 10), (2, SIZE, 90)) == [0, 1, 2]


def test_rare_actions_are_judged_with_their_option_unless_they_hit():
    misses = [(action, SIZE, 5) for action in (1, 2, 3, 4)]
    assert placed([0, 1, 1, 1, 1, 1, 1], (0, 0, 200), *misses, (5, 5, 2)) == [0, 5]


@cache
def task_of(*overrides, layout="any"):
    config = compose([*overrides, "targets.discount=1.0"])
    config.env = describe_env(config.env)
    return Probe().describe(config, layout)


@pytest.mark.medium
def test_the_choices_of_a_tile_have_no_square_and_keep_the_symmetries():
    task = task_of(*command("Choices"))
    assert task.found.squares[0, :, 0].tolist() == [*range(16), *[16] * 16]
    assert task.found.num_square_options == 1
    assert len(task.symmetries.actions) == 8


@pytest.mark.medium
@pytest.mark.parametrize(
    ("name", "default", "doubt"),
    [
        ("Choices", "board", "only 52% of random moves are played on a square"),
        ("Draft", "board", "6x6 squares were folded from a list"),
        ("Table", "board", "6x6 squares were folded from a list"),
        ("Shuffled", "counts", "declare the square of each"),
    ],
)
def test_a_board_without_decisive_evidence_is_a_hypothesis(name, default, doubt):
    task = task_of(*command(name))
    assert (task.layout, *task.hypothesis[:2]) == (default, "board", "counts")
    assert doubt in task.hypothesis.doubt


@pytest.mark.medium
@pytest.mark.parametrize(
    "game", ["connect_four", "othello", "'go(board_size=5)'", "pentago", "Pawns", "Boxes"]
)
def test_a_board_with_two_axes_and_moves_on_its_squares_is_certain(game):
    own = "env=gym", f"env.id={id_of(game)}"
    task = task_of(*(("env=open_spiel", f"env.game={game}") if game.islower() else own))
    assert (task.layout, task.hypothesis) == ("board", None)
    assert task.found.num_unplaced_actions == (game in ("othello", "'go(board_size=5)'"))


@pytest.mark.parametrize(
    ("groups", "channels", "is_kept"),
    [
        ((3,) * 9, np.arange(27).reshape(3, 3, 3).transpose(2, 0, 1), True),
        ((3,) * 9, np.arange(27).reshape(3, 3, 3), False),
        ((9, 9, 9), np.arange(27).reshape(3, 3, 3), True),
        ((9, 9, 9), np.arange(27).reshape(3, 3, 3).transpose(1, 0, 2), False),
        ((9, 9, 2), with_constants(np.arange(18).reshape(2, 3, 3), 20), True),
        (
            (2,) * 10,
            with_constants(np.arange(1, 19).reshape(3, 3, 2).transpose(2, 0, 1), 20),
            False,
        ),
    ],
)
def test_a_one_hot_value_is_the_content_of_a_square_or_a_whole_plane(groups, channels, is_kept):
    assert keeps_values(channels, [Array(np.arange(sum(groups)), (0.0, 1.0), groups)]) == is_kept


@pytest.mark.medium
def test_a_list_of_codes_is_folded_by_its_values_and_not_by_their_encoding():
    assert task_of(*command("Coded")).found.summary == "a board of 6x6 squares"
    strip = task_of(*command("Strip"))
    assert (strip.layout, strip.hypothesis) == ("counts", None)


@pytest.mark.medium
def test_a_board_whose_actions_have_no_squares_can_be_asked_for():
    task = task_of(*command("Shuffled"), layout="board")
    assert (task.layout, task.hypothesis, task.found.num_unplaced_actions) == ("board", None, 36)
