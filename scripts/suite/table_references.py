"""Simple rules and exact solvers for the table problems. CP-SAT needs the extra `suite`."""

import importlib
import math
from collections.abc import Callable
from itertools import pairwise, permutations
from typing import Any

import numpy as np
from numba import njit

from muzero.envs.problems import Jobs, Knapsack, Tour
from suite.table_problems import Delivery, IndependentSet, JobShop
from suite.task import Result
from suite.trial import Trial, summary

Rule = Callable[[Any], Any]
"""Maps an environment to a priority for each action, of which the lowest legal one is played."""


def _nearest_customer(env: Delivery) -> Any:
    places = env.seen["coordinates"]
    return np.append(1e9, np.linalg.norm(places[1:] - places[env.seen["position"]], axis=1))


DISPATCHING: dict[str, Rule] = {
    "most work remaining": lambda env: -env.work,
    "most operations remaining": lambda env: env.position - env.operations,
    "shortest operation": lambda env: env.ahead(env.durations),
    "longest operation": lambda env: -env.ahead(env.durations),
    "first come, first served": lambda env: env.ready,
}
RULES: dict[type, Rule] = {
    Tour: lambda env: np.linalg.norm(env.cities - env.cities[env.at], axis=1),
    Knapsack: lambda env: env.weights / env.values,
    Jobs: lambda env: np.maximum(env.duration, env.deadline) / env.weight,
    JobShop: DISPATCHING["most work remaining"],
    IndependentSet: lambda env: (1 + env.edges[:, env.free].sum(1)) / env.weights,
    Delivery: _nearest_customer,
}


def follow(rule: Rule, env: Any, legal: Any) -> int:
    """Returns the action of a rule."""
    return int(np.where(legal, rule(env.unwrapped), np.inf).argmin())


def simple_rule(trial: Trial) -> Result:
    """Scores the task's entry of `RULES`."""

    def act(steps: list[Any]) -> list[int]:
        pairs = zip(trial.running, steps, strict=True)
        return [follow(RULES[type(x.unwrapped)], x, info["action_mask"]) for x, (_, info) in pairs]

    return summary(trial.returns(act, range(trial.episodes)))


def optimum(trial: Trial) -> Result:
    """Scores the optimal solutions of the task's instances."""
    env: Any = trial.make_env().unwrapped
    scores = []
    for episode in range(trial.episodes):
        env.reset(seed=trial.task.first_episode_seed + episode)
        scores.append(_OPTIMA[type(env)](env))
    return summary(scores)


def shortest_tour(distances: Any, seconds: float = math.inf) -> float:
    """Returns the length of CP-SAT's best tour for integer distances `[N, N]`."""
    model = _cp_sat().CpModel()
    arcs = [(i, j, model.new_bool_var("")) for i, j in permutations(range(len(distances)), 2)]
    model.add_circuit(arcs)
    model.minimize(sum(int(distances[i, j]) * is_used for i, j, is_used in arcs))
    return _minimum(model, seconds, linearization=2)  # adds the cuts that prove tours optimal


def shortest_makespan(durations: Any, machines: Any, seconds: float) -> float:
    """Returns the makespan of CP-SAT's best schedule for a job shop."""
    model, horizon = _cp_sat().CpModel(), int(np.sum(durations))
    makespan = model.new_int_var(0, horizon, "")
    uses: dict[int, list[Any]] = {}
    for lengths, route in zip(durations, machines, strict=True):
        starts = [model.new_int_var(0, horizon, "") for _ in lengths]
        operations = zip(pairwise([*starts, makespan]), lengths, route, strict=True)
        for (start, following), length, machine in operations:
            model.add(start + length <= following)
            interval = model.new_fixed_size_interval_var(start, length, "")
            uses.setdefault(machine, []).append(interval)
    for intervals in uses.values():
        model.add_no_overlap(intervals)
    model.minimize(makespan)
    return _minimum(model, seconds)


def _cp_sat() -> Any:
    return importlib.import_module("ortools.sat.python.cp_model")


def _minimum(model: Any, seconds: float, linearization: int = 1) -> float:
    """Solves a model on one core. Returns infinity if no solution is found in time."""
    solver = _cp_sat().CpSolver()
    solver.parameters.num_workers, solver.parameters.max_time_in_seconds = 1, seconds
    solver.parameters.linearization_level = linearization
    is_found = solver.solve(model) in (_cp_sat().OPTIMAL, _cp_sat().FEASIBLE)
    return float(solver.objective_value) if is_found else math.inf


def _subset_sums(numbers: Any) -> Any:
    """Returns the sum of each subset, by its bit mask."""
    sums = np.zeros(1)
    for number in numbers:
        sums = np.append(sums, sums + number)
    return sums


def _best_tour(env: Tour) -> float:
    distances = np.linalg.norm(env.cities[:, None] - env.cities, axis=2)
    return -shortest_tour((1e6 * distances).round()) / 1e6


def _best_packing(env: Knapsack) -> float:
    return float(_subset_sums(env.values)[_subset_sums(env.weights) <= env.capacity].max())


def _best_order(env: Jobs) -> float:
    """Computes the least cost of each subset of the jobs from those of the smaller ones."""
    sizes, time = _subset_sums(np.ones(env.num_jobs)), _subset_sums(env.duration)
    cost = np.where(sizes == 0, 0.0, np.inf)
    for size in range(env.num_jobs):
        subsets = np.flatnonzero(sizes == size)
        for last in range(env.num_jobs):
            before = subsets[subsets >> last & 1 == 0]
            after = before | 1 << last
            late = env.weight[last] * (time[after] - env.deadline[last]).clip(min=0.0)
            cost[after] = np.minimum(cost[after], cost[before] + late)
    return -float(cost[-1])


def _best_set(env: IndependentSet) -> float:
    def best(free: list[int]) -> float:
        if not free:
            return 0.0
        node, *rest = free
        apart = [other for other in rest if not env.edges[node, other]]
        return max(float(env.weights[node]) + best(apart), best(rest) if apart != rest else 0.0)

    return best(list(range(env.num_nodes)))


def _best_delivery(env: Delivery) -> float:
    places = env.seen["coordinates"].astype(np.float64)
    distances = np.linalg.norm(places[:, None] - places, axis=2)
    # The demands are rounded fractions of the capacity, so a full load may slightly exceed 1.
    fits = _subset_sums(env.seen["demands"][1:]) < 1.0001
    return -float(_cheapest_partition(_round_trips(distances, fits)))


@njit
def _round_trips(distances: Any, fits: Any) -> Any:
    """Returns the shortest trip from the depot through each subset of the customers (Held-Karp).

    Args:
        distances: `[N + 1, N + 1]`, with the depot first.
        fits: `[2 ** N]` whether one vehicle can supply a subset. Other trips are infinitely long.
    """
    size = len(distances) - 1
    trips = np.full(len(fits), np.inf)
    ending_at = np.empty((len(fits), size))
    for subset in np.flatnonzero(fits)[1:]:
        paths = ending_at[subset]
        paths[:] = np.inf
        for last in range(size):
            if subset == 1 << last:
                paths[last] = distances[0, last + 1]
            elif subset >> last & 1:
                paths[last] = (ending_at[subset ^ 1 << last] + distances[1:, last + 1]).min()
        trips[subset] = (paths + distances[1:, 0]).min()
    return trips


@njit
def _cheapest_partition(costs: Any) -> Any:
    """Returns the least total cost of disjoint subsets that cover everything, given each one's."""
    everything = len(costs) - 1
    least = np.zeros(len(costs))
    for subset in range(1, len(costs)):
        # Each step removes the part with the lowest element, so no remainder has the first one.
        if subset & 1 and subset != everything:
            continue
        lowest = subset & -subset
        others = subset ^ lowest
        best = costs[subset]
        rest = others
        while rest:
            best = min(best, costs[subset ^ rest] + least[rest])
            rest = (rest - 1) & others
        least[subset] = best
    return least[everything]


_OPTIMA: dict[type, Callable[[Any], float]] = {
    Tour: _best_tour,
    Knapsack: _best_packing,
    Jobs: _best_order,
    IndependentSet: _best_set,
    Delivery: _best_delivery,
}
