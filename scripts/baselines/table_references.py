"""Prints the mean scores of a simple rule and of the optimum, on the suite's table problems.

    python scripts/baselines/table_references.py

The instances are those that `bench_suite.py tables` scores. The optima come from dynamic
programming over subsets, and for the knapsack from all subsets that fit.
"""

from typing import Any

import numpy as np

from muzero.envs.problems import Jobs, Knapsack, Tour

NUM_INSTANCES = 200


def rule(env: Any) -> Any:
    """Returns a priority for each action, of which the lowest legal one is played."""
    if isinstance(env, Tour):  # nearest neighbor
        return np.linalg.norm(env.cities - env.cities[env.at], axis=1)
    if isinstance(env, Knapsack):  # best value per weight
        return env.weights / env.values
    return np.maximum(env.duration, env.deadline) / env.weight  # weighted modified due date


def subset_sums(numbers: Any) -> Any:
    """Returns the sum of each subset, by its bit mask."""
    sums = np.zeros(1)
    for number in numbers:
        sums = np.append(sums, sums + number)
    return sums


def optimum(env: Any) -> float:
    """Returns the best score of an instance that has just been reset."""
    if isinstance(env, Knapsack):
        return float(subset_sums(env.values)[subset_sums(env.weights) <= env.capacity].max())
    count = int(env.action_space.n)
    sizes = subset_sums(np.ones(count))
    is_tour = isinstance(env, Tour)
    # The least cost of each subset, and in a tour of each last city.
    cost = np.full((2**count, count if is_tour else 1), np.inf)
    cost[int(is_tour), 0] = 0.0
    if is_tour:
        distance = np.linalg.norm(env.cities[:, None] - env.cities, axis=2)
    else:
        time = subset_sums(env.duration)
    for size in range(count):
        subsets = np.flatnonzero(sizes == size)
        for last in range(count):
            before = subsets[subsets >> last & 1 == 0]
            after, column = before | 1 << last, last if is_tour else 0
            if is_tour:
                step = distance[last]
            else:
                step = env.weight[last] * (time[after, None] - env.deadline[last]).clip(min=0.0)
            cost[after, column] = np.minimum(cost[after, column], (cost[before] + step).min(1))
    return -float((cost[-1] + (distance[0] if is_tour else 0.0)).min())


def main() -> None:
    for env in (Tour(), Knapsack(), Jobs()):
        played = best = 0.0
        for seed in range(NUM_INSTANCES):
            (_, info), is_over = env.reset(seed=seed), False
            best += optimum(env)
            while not is_over:
                action = np.where(info["action_mask"], rule(env), np.inf).argmin()
                _, reward, is_over, _, info = env.step(action)
                played += reward
        name = type(env).__name__
        print(f"{name}: rule {played / NUM_INSTANCES:.3f}, optimum {best / NUM_INSTANCES:.3f}")


if __name__ == "__main__":
    main()
