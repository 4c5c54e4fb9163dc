"""The benchmark's table problems and their references give the right scores."""

import importlib
from itertools import permutations, product
from pathlib import Path
from types import SimpleNamespace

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


def shortest_delivery(places, demands, capacity):
    """Tries every order of the customers, with and without a return to the depot before each."""
    lengths = []
    for order in permutations(range(1, len(places))):
        for returns in product([False, True], repeat=len(order) - 1):
            stops = [0]
            loads = [0]
            for customer, returns_first in zip(order, (False, *returns), strict=True):
                if returns_first:
                    stops.append(0)
                    loads.append(0)
                stops.append(customer)
                loads[-1] += demands[customer]
            if max(loads) <= capacity:
                lengths.append(np.linalg.norm(np.diff(places[[*stops, 0]], axis=0), axis=1).sum())
    return min(lengths)


@pytest.mark.medium
@pytest.mark.parametrize(
    "demands",
    [[0, 1, 1, 1, 1, 1], [0, 10, 10, 10, 10, 10], [0, 9, 17, 4, 14, 13], [0, 16, 16, 16, 16, 16]],
)
def test_optimal_delivery_equals_the_shortest_of_all_routes(references, demands):
    for seed in range(3):
        places = np.random.default_rng(seed).random((len(demands), 2))
        env = SimpleNamespace(seen={"coordinates": places, "demands": np.float32(demands) / 30})
        expected = -shortest_delivery(places, demands, 30)
        assert references._OPTIMA[references.Delivery](env) == pytest.approx(expected)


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
