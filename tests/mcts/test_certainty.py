"""Proved results overrule the statistics of a search with a fixed number of simulations."""

from dataclasses import fields, replace

import numpy as np
import pytest

from mcts import LeafSearch, LeafSettings, ModelOutput, RootOutput, Search, SearchSettings, run

NUM_ACTIONS = 3
WIN, LOSS = (1.0, 0.0, 0.0), (-1.0, 0.0, 0.0)
KINDS = pytest.mark.parametrize("kind", ["gumbel", "puct"])


class Lines:
    """A game that is given by the reward, discount and value of some lines of actions.

    In all others, the turn passes, and the first player has the value of the line's first move.
    """

    def __init__(self, edges, values):
        self._edges, self._values = edges, values
        self._lines = {0: ((), 1.0)}

    def recurrent(self, selection):
        outputs = []
        for _, parent, action, node in zip(*selection, strict=True):
            line, side = self._lines[parent]
            line = (*line, int(action))
            usual = (0.0, -abs(side), -side * self._values[line[0]])
            reward, discount, value = self._edges.get(line, usual) if side else (0.0, 0.0, 0.0)
            self._lines[node] = line, side * discount
            outputs.append((reward, discount, value))
        reward, discount, value = np.array(outputs, np.float32).T.copy()
        return ModelOutput(reward, discount, np.zeros((len(value), NUM_ACTIONS)), value)


def search(kind, edges, values=(0.99,) * 3, *, likely=0, legal=(True,) * 3, **options):
    """Returns the outputs without and with proofs. The prior strongly prefers one move."""
    given = {"winning_return": 1.0, "num_simulations": 60, "normalization": "bounds"} | options
    # PUCT must try the unlikely moves, and Gumbel must not be convinced by them.
    settings = SearchSettings(kind=kind, first_play_urgency="parent", value_scale=0.001, **given)
    root = RootOutput(np.eye(NUM_ACTIONS)[[likely]] * 2.5, np.array([values[likely]]))
    return [
        run(
            Search(each, batch_size=1, num_actions=NUM_ACTIONS),
            Lines(edges, values),
            root,
            np.array([legal]),
        )
        for each in (replace(settings, winning_return=None), settings)
    ]


def actions(*arguments, **options):
    return [int(output.best_action[0]) for output in search(*arguments, **options)]


@KINDS
def test_a_visited_win_is_played_and_the_targets_stay(kind):
    plain, proved = search(kind, {(2,): WIN})
    assert (plain.best_action[0], proved.best_action[0], proved.best_value[0]) == (0, 2, 1.0)
    for field in fields(plain):
        if not field.name.startswith("best"):
            np.testing.assert_array_equal(getattr(plain, field.name), getattr(proved, field.name))


@KINDS
def test_the_quickest_win_comes_first(kind):
    again = (0.0, 1.0, 0.99)
    slow = {(0,): again, (0, 0): WIN}
    assert actions(kind, slow) == [0, 0]
    assert actions(kind, slow | {(1,): WIN}) == [0, 1]


@KINDS
def test_the_searchs_choice_among_equal_wins_stays(kind):
    assert actions(kind, {(0,): WIN, (1,): WIN, (2,): WIN}, likely=1) == [1, 1]


def test_a_win_against_every_reply_is_proved_but_not_one_against_some():
    forced = {(1, reply, 0): WIN for reply in range(NUM_ACTIONS)}
    assert actions("gumbel", forced) == [0, 1]
    del forced[1, 2, 0]
    assert actions("gumbel", forced) == [0, 0]


@KINDS
@pytest.mark.parametrize("lost", [{(0,): LOSS}, {(0, 1): WIN}], ids=["at_once", "by_the_reply"])
def test_a_certain_loss_is_not_played(kind, lost):
    assert actions(kind, lost | {(1,): LOSS}, (-0.99,) * 3) == [0, 2]


def test_an_untried_legal_move_is_preferred_to_a_certain_loss():
    options = {"num_simulations": 1, "legal": (True, False, True)}
    assert actions("gumbel", {(0,): LOSS}, **options) == [0, 2]


@KINDS
def test_a_lost_game_lasts_as_long_as_possible(kind):
    assert actions(kind, {(0,): LOSS, (1,): LOSS, (2, 0): WIN}, (-0.99,) * 3) == [0, 2]


@pytest.mark.parametrize(
    ("edges", "values", "expected"),
    [
        ({(2,): WIN}, (1.01, 0, 0), 2),
        ({(2,): WIN}, (1.5, 0, 0), 0),
        ({(2,): (0.5, 0.0, 0.0)}, (0.4, 0, 0), 0),
        ({(1,): WIN, (2,): (2.0, 0.0, 0.0)}, (1.5, 0, 0), 2),
        ({(0,): (0.2, 0.0, 0.0), (2,): (0.3, 0.0, 0.0)}, (0, -0.5, 0), 2),
        ({(0,): LOSS}, (0, -1.5, -1.5), 0),
    ],
)
def test_a_game_of_points_compares_results(edges, values, expected):
    assert actions("gumbel", edges, values, win_is_highest=False) == [0, expected]


def test_a_scaled_reward_is_a_win_despite_rounding():
    edges = {(2,): (0.7 - 1e-7, 0.0, 0.0)}
    assert actions("gumbel", edges, (0.69,) * 3, winning_return=0.7) == [0, 2]


@pytest.mark.parametrize(
    ("edge", "options", "expected"),
    [
        ((0.95, -1.0, 0.0), {}, 0),
        ((0.95, -1.0, 0.0), {"win_tolerance": 0.1}, 2),
        ((0.85, -1.0, 0.0), {"win_tolerance": 0.1}, 0),
        ((0.95, -1.0, 0.0), {"win_tolerance": 0.1, "win_is_highest": False}, 2),
        ((0.95, -1.0, 0.8), {"win_tolerance": 0.1, "win_is_highest": False}, 0),
    ],
)
def test_a_learned_model_shows_a_win_by_its_reward(edge, options, expected):
    assert actions("gumbel", {(2,): edge}, (0.99, 0.99, 0.0), **options) == [0, expected]


def test_chance_outcomes_prove_nothing():
    acted = {(action,): (0.0, 1.0, 0.99) for action in range(NUM_ACTIONS)}
    lucky = {(2, outcome): WIN for outcome in range(NUM_ACTIONS)}
    assert actions("gumbel", acted | lucky, num_chance_outcomes=NUM_ACTIONS) == [0, 0]
    assert actions("gumbel", acted | {(2,): WIN}, num_chance_outcomes=NUM_ACTIONS) == [0, 2]


def test_the_search_for_play_takes_a_predicted_win():
    settings = SearchSettings(
        kind="puct", normalization="bounds", first_play_urgency="parent", num_simulations=60
    )
    root = RootOutput(np.array([[2.5, 0.0, 0.0]]), np.array([0.99]))
    chosen = []
    for each in (settings, replace(settings, winning_return=1.0, win_tolerance=0.1)):
        leaves = LeafSearch(each, LeafSettings(num_leaves=4), batch_size=1, num_actions=3)
        model = Lines({(2,): (0.97, -1.0, 0.0)}, (0.99, 0.99, 0.0))
        chosen += run(leaves, model, root, np.ones((1, 3), np.bool_)).best_action.tolist()
    assert chosen == [0, 2]


@pytest.mark.parametrize(("name", "value"), [("winning_return", 0.0), ("win_tolerance", 1.0)])
def test_invalid_settings_are_named(name, value):
    with pytest.raises(ValueError, match=f"{name}={value}: must be"):
        SearchSettings(**{name: value})
