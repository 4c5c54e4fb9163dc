"""Search with the exact rules of a dice game, compared with its exact solution."""

import numpy as np
import pytest

from mcts import AlternatingModel, Search, SearchSettings, run
from tests.oracles.pig import HOLD, ROLL, Pig

KINDS = ["puct", "gumbel"]


def search_rules(game, root, legal, num_outcomes, **options):
    settings = SearchSettings(num_chance_outcomes=num_outcomes, **options)
    search = Search(settings, batch_size=len(legal), num_actions=legal.shape[1], dtype=np.float64)
    return run(search, AlternatingModel(game, search), root, legal)


def test_pig_solver_matches_published_solution():
    """Uses a coin and a target of 2.

    See Neller and Presser, "Optimal Play of the Dice Game Pig" (2004).
    """
    game = Pig(target=2, num_faces=2)
    q = dict(zip(map(tuple, game.all_positions().tolist()), game.solve(), strict=True))
    chances_to_win = {
        (0, 0, 0): 4 / 7,
        (0, 0, 1): 5 / 7,
        (0, 1, 0): 2 / 5,
        (0, 1, 1): 3 / 5,
        (1, 0, 0): 4 / 5,
        (1, 1, 0): 2 / 3,
    }
    for position, chance in chances_to_win.items():
        assert (q[position].max() + 1) / 2 == pytest.approx(chance)
    assert q[0, 0, 1].argmax() == ROLL
    assert q[0, 0, 2].argmax() == HOLD


@pytest.mark.medium
@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("normalization", ["tree", "bounds"])
def test_pig_is_played_well_in_every_position(kind, normalization):
    game = Pig(target=5, num_faces=2)
    positions, q = game.all_positions(), game.solve()
    root, legal = game.roots(positions, 1001)
    output = search_rules(
        game, root, legal, 2, kind=kind, normalization=normalization, num_simulations=1000
    )
    played = np.take_along_axis(q, output.best_action[:, None], axis=1)[:, 0]
    loss = q.max(axis=1) - played
    # Regret is small: the search only errs when the actions are close in value.
    assert loss.max() < 0.1
    assert loss.mean() < 0.005
    # Neither action is good in every position.
    assert [(q.max(axis=1) - q[:, action]).max() > 0.3 for action in (ROLL, HOLD)] == [True, True]


@pytest.mark.medium
@pytest.mark.parametrize("kind", KINDS)
def test_expected_chance_value_beats_mean_with_few_simulations(kind):
    game = Pig(target=15, num_faces=6)
    positions, q = game.all_positions(), game.solve()
    table = dict(zip(map(tuple, positions.tolist()), q.max(axis=1), strict=True))

    class NearlySolved(Pig):
        """Values have errors of up to 0.1, like those of a network."""

        def _values(self, positions):
            error = 0.1 * np.sin(positions @ [3.0, 5.0, 7.0])
            return error + [table.get(tuple(position), 0.0) for position in positions.tolist()]

    lost = {}
    for value in ("mean", "expected"):
        solved = NearlySolved(target=15, num_faces=6)
        root, legal = solved.roots(positions, 9)
        options = {"kind": kind, "num_simulations": 8, "gumbel_scale": 0.0}
        output = search_rules(solved, root, legal, 6, chance_value=value, **options)
        played = np.take_along_axis(q, output.best_action[:, None], axis=1)[:, 0]
        lost[value] = (q.max(axis=1) - played).mean()
    assert lost["expected"] < 0.2 * lost["mean"]


@pytest.mark.parametrize("kind", KINDS)
def test_exact_values_give_the_exact_q_one_step_ahead(kind):
    """Checks signs and rewards for turns that continue, pass or win."""
    game = Pig(target=6, num_faces=3)
    positions, q = game.all_positions(), game.solve()
    table = dict(zip(map(tuple, positions.tolist()), q.max(axis=1), strict=True))

    class Solved(Pig):
        def _values(self, positions):
            return np.array([table.get(tuple(position), 0.0) for position in positions.tolist()])

    solved = Solved(target=6, num_faces=3)
    root, legal = solved.roots(positions, 301)
    output = search_rules(
        solved, root, legal, 3, kind=kind, num_simulations=300, max_depth=2, gumbel_scale=0.0
    )
    visited = output.visits > 0
    # The afterstate's own value counts once, and the last round of outcomes may be incomplete.
    tolerance = 4 / output.visits[visited]
    assert (np.abs(output.qvalues[visited] - q[visited]) <= tolerance).all()
    assert (output.visits.max(axis=1) >= 150).all()
    gap = np.abs(np.diff(np.maximum(q, -2), axis=1)[:, 0])
    is_clear = gap > 0.05
    np.testing.assert_array_equal(output.best_action[is_clear], q.argmax(axis=1)[is_clear])
