"""The graph search in self-play and reanalyze, and when a new run chooses it."""

from dataclasses import replace
from itertools import product
from types import SimpleNamespace
from unittest.mock import Mock

import numpy as np
import pytest
import torch

from muzero.envs import make_env
from muzero.envs.task.description import TaskDescription
from muzero.learner.losses.changes.scalar import ScalarObjective
from muzero.planning.model import PackedModel
from muzero.planning.novelty import Situations
from muzero.train.resolve.puzzles import why_no_puzzle
from reanalyze.leases import Roots
from tests.planning.maze import SHORTEST, START, STEP_COST, TASK, built, moved, use_rules
from tests.train.layouts import resolved

ROLES = ("selfplay", "reanalyze", "evaluation")
GREEDY = "selfplay.num_games=2 selfplay.epsilon=0 selfplay.held_action_rate=0"


def selfplay(trust, settings=""):
    builder, weights = built(f"{GREEDY} {settings}", trust)
    games = builder.selfplay()
    games.model.load(weights, 1)
    return games


def play(games, num_moves):
    seen = []
    for _ in range(num_moves):
        games.play(1)
        seen.append(games.observation.copy())
    return np.array(seen)


def targets(planes):
    builder, weights = built("reanalyze.graph_simulations=200")
    refresher = builder.refresher()
    refresher.model.load(weights, 1)
    observation = np.float32([planes.transpose(2, 0, 1)] * 64)
    return refresher.refresh(Roots(observation, np.ones((64, 4), bool))).imagined


def distance(planes):
    layer = [planes]
    for depth in range(1, 99):
        results = [moved(*each) for each in product(layer, range(4))]
        if any(has_won for _, has_won in results):
            return depth
        layer = {each.tobytes(): each for each, _ in results}.values()
    raise AssertionError


def test_reanalyze_backs_up_the_true_values(monkeypatch):
    use_rules(monkeypatch)
    records = targets(START)
    assert 48 <= len(records) <= 96
    for record in records[::8]:
        planes = record["state"].reshape(START.shape)
        discounts = 0.97 ** np.arange(distance(planes))
        expected = discounts[-1] - STEP_COST * discounts.sum()
        assert record["value"] == pytest.approx(expected, abs=0.01)
        following, has_won = moved(planes, record["policy"].argmax())
        assert has_won or distance(following) == len(discounts) - 1


def test_a_dead_end_gets_the_value_of_waiting(monkeypatch):
    use_rules(monkeypatch, value=1.0)
    planes = START.copy()
    planes[2, 1, 0] = False  # a wall before the key
    np.testing.assert_allclose(targets(planes)["value"], -STEP_COST / 0.03, atol=0.01)


def test_self_play_follows_plans_once_rewards_are_known(monkeypatch):
    use_rules(monkeypatch)
    games = selfplay(trust=1.0, settings="graph.enough_rewards=1")
    arrays, meta = games.state()
    games.restore(arrays | {"plan_rewards": np.array([1])}, meta)
    play(games, 2 * SHORTEST)
    assert games.totals.games == 4


@pytest.mark.medium
def test_exploration_reaches_a_distant_goal_without_values(monkeypatch):
    use_rules(monkeypatch)
    games = selfplay(trust=0.0)
    play(games, 240)
    assert games.state()[0]["plan_rewards"] > 0


def test_restored_self_play_continues_its_plans(monkeypatch):
    use_rules(monkeypatch)
    games = selfplay(trust=0.0)
    play(games, 62)
    arrays, meta = games.state()
    assert len(arrays["plan_moves"])
    restored = selfplay(trust=0.0)
    assert restored.restore(arrays, meta) is None
    np.testing.assert_array_equal(play(restored, 30), play(games, 30))
    assert restored.totals == games.totals


@pytest.mark.parametrize(
    ("task", "settings", "roles"),
    [
        (TASK, "", ("selfplay", "evaluation")),
        (TASK, "reanalyze.graph_simulations=16", ROLES),
        (f"{TASK} env.kwargs.bump_cost=0.5", "", ("selfplay", "evaluation")),
        (f"{TASK} env.kwargs.bump_cost=-0.005", "", ()),
        (TASK, "reanalyze=off", ("selfplay", "evaluation")),
        (TASK, "reanalyze.horizon=3", ("selfplay", "evaluation")),
        (TASK, "selfplay.num_simulations=2", ("evaluation",)),
        (TASK, "evaluation.num_simulations=8", ("selfplay",)),
        (TASK, "search.dynamics=rules", ()),
        (TASK, "search.revisit_cost=0", ()),
        *((f"{TASK} env.kwargs.draws={x}", "", ()) for x in ("np_random", "own", "global")),
        ("env=gym env.id=tests.grids.games:GridRest-v0", "", ()),
        ("table", "", ()),
    ],
)
def test_the_graph_search_is_the_default_only_for_puzzles(task, settings, roles):
    config = resolved(task, settings)
    assert tuple(role for role in ROLES if getattr(config, role).graph_simulations) == roles


@pytest.mark.parametrize("role", ROLES)
def test_it_is_rejected_without_a_grid(role):
    with pytest.raises(ValueError, match=f"{role}.graph_simulations is 8.*set it to 0"):
        resolved("table", f"algorithm=muzero {role}.graph_simulations=8")


def test_untrained_values_are_those_of_waiting():
    builder, _ = built()
    value = builder.network_model(1, 1).values(np.float32([START.transpose(2, 0, 1)]))
    np.testing.assert_allclose(value, -STEP_COST / 0.03, rtol=1e-4)


def test_ends_get_more_priority_the_rarer_they_are():
    def priorities(continues):
        terms = SimpleNamespace(config=built()[0].config.learner)
        loss = SimpleNamespace(parts={"frame_end": SimpleNamespace(each=torch.zeros(1, 3))})
        inputs = SimpleNamespace(weight=torch.ones(3), observation_mask=torch.tensor([continues]))
        return ScalarObjective.priorities(terms, loss, inputs).tolist()

    assert priorities([1.0, 0.0, 1.0]) == [0, 4, 0]
    assert priorities([1.0, 0.0, 0.0]) == [0, 1, 1]


def test_a_penalty_for_blocked_moves_is_not_the_cost_of_waiting(monkeypatch):
    use_rules(monkeypatch)
    builder, _ = built("env.kwargs.bump_cost=0.5")
    assert builder.config.search.idle_reward == pytest.approx(-STEP_COST)
    games = builder.selfplay()
    play(games, 30)
    assert games.totals.useful_loops == 0


def test_held_actions_explore_only_without_plans():
    task = f"{TASK} env.kwargs.step_cost=0"
    assert resolved(task, "").selfplay.held_action_rate == 0
    assert resolved(task, "selfplay.graph_simulations=0").selfplay.held_action_rate == 0.03


@pytest.mark.parametrize("every_level_has_a_key", [True, False])
def test_only_kinds_that_all_levels_share_make_a_grid_new(every_level_has_a_key):
    model = PackedModel(built()[0].network_model(1, 1), 0.0)
    without_key = START & (np.arange(5) != 2)
    states = model.pack(np.array([START.ravel(), without_key.ravel()]))
    situations = Situations(model)
    situations.add(states[[0, 0 if every_level_has_a_key else 1]], np.array([0, 1]))
    assert situations.rarest(states)[:, 0].tolist() == [1, 0 if every_level_has_a_key else 1]


def test_a_task_that_pays_each_legal_move_keeps_the_tree_search():
    config = built()[0].config
    task = TaskDescription(idle_reward=0.0, has_illegal_actions=True, largest_reward=1.0)
    assert why_no_puzzle(config, replace(task, mean_reward=0.05)) is None
    assert why_no_puzzle(config, replace(task, mean_reward=1.0, idle_reward=-1.0)) is None
    assert "most moves earn a reward" in why_no_puzzle(config, replace(task, mean_reward=1.0))


def test_a_state_without_predicted_moves_ends_a_plan():
    builder, weights = built()
    model = PackedModel(builder.network_model(1, 2), 0.0)
    state = model.observe(make_env(builder.config.env, 1).reset(0).frame)
    model.network.load(weights, 1)
    assert model.step(state, np.zeros(1, np.int32)).discount[0] > 0.0
    bias = weights["prediction.option_output.bias"].clone()
    bias[1::3] = -10.0
    model.network.load(weights | {"prediction.option_output.bias": bias}, 2)
    assert model.step(state, np.zeros(1, np.int32)).discount[0] == 0.0


@pytest.mark.parametrize(("settings", "searches"), [("", False), ("reanalyze=off", True)])
def test_a_planned_move_gets_a_tree_search_only_for_its_targets(settings, searches, monkeypatch):
    use_rules(monkeypatch)
    games = selfplay(trust=1.0, settings=settings)
    decide = Mock(wraps=games._decide)
    monkeypatch.setattr(games, "_decide", decide)
    games.play(1)
    assert decide.called == searches
