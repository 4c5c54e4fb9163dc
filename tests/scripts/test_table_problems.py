"""The benchmark's table problems and their references give the right scores."""

import importlib
from itertools import permutations, product
from pathlib import Path

import numpy as np
import pytest

from muzero.envs.problems import Jobs, Knapsack


@pytest.fixture
def references(monkeypatch):
    monkeypatch.syspath_prepend(Path(__file__).parents[2] / "scripts")
    return importlib.import_module("suite.table_references")


def best_score(env, seed):
    """Returns the highest score of any legal order of the actions."""
    scores = []
    for order in permutations(range(env.action_space.n)):
        (_, info), total = env.reset(seed=seed), 0.0
        for action in order:
            if info["action_mask"][action]:
                _, reward, is_over, _, info = env.step(action)
                total += reward
                if is_over:
                    break
        scores.append(total)
    return max(scores)


def test_optima_equal_the_best_of_all_episodes(references):
    envs = Jobs(5), Knapsack(5, 1.5), references.IndependentSet(5, 0.4)
    for env, seed in product(envs, range(3)):
        expected = best_score(env, seed)
        env.reset(seed=seed)
        assert references._OPTIMA[type(env)](env) == pytest.approx(expected)


@pytest.mark.parametrize(("first", "makespan"), [(0, 11), (1, 8)])
def test_job_shop_pays_its_first_bound_minus_the_makespan(references, first, makespan):
    env = references.JobShop(2)
    env.reset(options={"durations": [[4, 2], [1, 5]], "machines": [[0, 1], [0, 1]]})
    bound, total, is_over, action = env.bound, 0.0, False, first
    while not is_over:
        _, reward, is_over, _, info = env.step(action)
        total, action = total + reward, np.argmax(info["action_mask"])
    assert (bound, env.ready.max()) == (7, makespan)
    assert env.UNIT * total == pytest.approx(bound - makespan)
