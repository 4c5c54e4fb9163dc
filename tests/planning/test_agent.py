"""Agents that follow plans, with a model whose errors are known."""

import threading
from contextlib import closing
from itertools import count
from types import SimpleNamespace

import numpy as np
import pytest

import muzero
from muzero.envs.registry import make_env
from muzero.evaluation.acting import Memory
from muzero.evaluation.episodes import evaluate_episodes
from muzero.planning import planner
from muzero.play.analyst import Analyst
from muzero.play.episode import Episode
from tests.planning.maze import SHORTEST, STEP_COST, agent_of, built, use_rules

NUM_STATES = 11 + 23
"""Without the key, and with it."""
DETOUR = 9
"""To the door, against it, and back."""


@pytest.fixture(autouse=True)
def rules(monkeypatch):
    use_rules(monkeypatch)


def play(agent):
    env = agent.make_env()
    observation, info = env.reset(seed=0)
    agent.reset()
    choices = []
    ends = [False]
    while not any(ends):
        choices.append(agent.choose(observation, info))
        observation, _, *ends, info = env.step(choices[-1].action)
    return choices


def test_one_search_gives_the_shortest_episode():
    agent = agent_of()
    choices = play(agent)
    assert len(choices) == SHORTEST
    assert agent.effort.simulations <= 4 * NUM_STATES

    first = choices[0]
    discounts = agent.model.discount ** np.arange(SHORTEST)
    assert first.value == pytest.approx(discounts[-1] - STEP_COST * discounts.sum(), abs=0.01)
    assert first.policy == {0: 0, 1: 0, 2: 1, 3: 0}
    assert [first.tree.move(x) for x in first.tree.line(1, 99)] == [x.action for x in choices]
    assert "visits" in str(first.tree)


def test_a_wrong_prediction_is_followed_only_once(monkeypatch):
    use_rules(monkeypatch, door_is_solid=False)
    assert len(play(agent_of())) == SHORTEST + DETOUR


def test_a_small_budget_is_renewed_with_each_move():
    agent = agent_of("evaluation.graph_simulations=16 evaluation.num_simulations=8")
    agent.choose(*agent.make_env().reset())
    assert agent.effort.simulations == 16
    assert len(play(agent)) < 60


@pytest.mark.parametrize(
    "options",
    [
        {"trust": 0.5},
        {"num_simulations": 64},
        {"settings": "search.dynamics=rules evaluation.graph_simulations=8"},
    ],
)
def test_distrust_stated_simulations_or_the_rules_select_the_tree(options):
    agent = agent_of(**options)
    assert sum(agent.choose(*agent.make_env().reset()).visits.values()) == 64


def test_unnamed_episodes_are_planned_again_at_every_move():
    agent = agent_of()
    env = agent.make_env()
    observation, _ = env.reset(seed=0)
    for _ in range(SHORTEST):
        observation, _, is_solved, _, _ = env.step(agent.act([observation])[0])
    assert is_solved


def test_plans_outlast_the_graphs_that_memory_cannot_hold(monkeypatch):
    monkeypatch.setattr(planner, "MAX_BYTES", 50_000)
    builder, weights = built()
    agent = builder.agent(3)
    agent.model.load(weights, 1)
    with closing(make_env(builder.config.env, 3)) as env:
        report = evaluate_episodes(env, agent, episodes=5, seed=0)
        start = env.reset(0)
    assert (report["length_mean"], report["success_rate"]) == (SHORTEST, 1.0)
    memories = [Memory() for _ in range(3)]
    agent.actor.decide(start.frame, start.legal, None, memories)
    assert [each.plan.graph is not None for each in memories] == [False, False, True]


def test_solve_needs_no_copy_of_the_environment():
    agent = agent_of()
    env = agent.make_env()
    env.unwrapped.lock = threading.Lock()
    solution = muzero.solve(agent, env, seconds=60)
    assert (len(solution.actions), solution.terminated, solution.num_steps) == (SHORTEST, True, 0)

    ticks = count()
    hurried = muzero.solve(agent, env, seconds=2, clock=lambda: next(ticks))
    assert not hurried.terminated
    assert next(ticks) == 3


def test_solve_plans_before_its_beams_widen():
    def solve(agent):
        ticks = count()
        return muzero.solve(agent, seconds=SHORTEST + 5, clock=lambda: next(ticks))

    assert len(solve(agent_of()).actions) == SHORTEST
    assert not solve(agent_of(num_simulations=8)).terminated


def test_the_play_page_follows_and_corrects_the_plan(monkeypatch):
    use_rules(monkeypatch, door_is_solid=False)
    builder, weights = built()
    checkpoints = SimpleNamespace(steps=lambda: [1], load=lambda step: (weights, step))
    with closing(Episode(Analyst(builder, checkpoints), step=1, num_simulations=2, seed=0)) as game:
        while not game.scene.is_over:
            game.advance(game.version)
    assert len(game.actions) == SHORTEST + DETOUR
