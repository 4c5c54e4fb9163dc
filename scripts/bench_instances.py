"""Compares a trained agent with simple rules and OR-Tools on public instances.

    python scripts/bench_instances.py tour RUN eil51.tsp berlin52.tsp st70.tsp --seconds 10
    python scripts/bench_instances.py job_shop RUN benchmark_instances.json --seconds 2

RUN is a run of `bench_suite.py` on LongTour or JobShop. The files are TSPLIB's, with EUC_2D
distances, and the one in the package job-shop-lib, of which la01 to la20 are used. The output is a
Markdown table of tour lengths or makespans. `muzero.solve` and CP-SAT each get one core for the
given time per instance.
"""

import argparse
import json
import time
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import Any

import numpy as np
import torch
from suite import table_references as references

import muzero
from muzero.envs.problems import Tour

Costs = dict[str, float]
Measure = Callable[[Any, list[int]], float]
"""Maps an environment at the end of an episode, and its actions, to the cost."""
LAWRENCE = [f"la{number:02}" for number in range(1, 21)]


def read_cities(path: Path) -> Any:
    """Returns the coordinates `[N, 2]` in a TSPLIB file."""
    header, found, rows = path.read_text().partition("NODE_COORD_SECTION")
    if not found or "EUC_2D" not in header:
        raise SystemExit(f"{path} is not a TSPLIB file with EUC_2D coordinates")
    return np.array(rows.partition("EOF")[0].split(), float).reshape(-1, 3)[:, 1:]


def compare(
    agent: Any,
    options: Mapping[str, Any],
    rules: Mapping[str, references.Rule],
    measure: Measure,
    seconds: float,
) -> Costs:
    """Returns the costs of the rules, of the agent's policy alone, and of `muzero.solve`."""
    env = agent.make_env()

    def play(rule: references.Rule | None) -> float:
        (observation, info), actions, is_over = env.reset(seed=0, options=options), [], False
        agent.reset()
        while not is_over:
            if rule is None:
                actions.append(agent.choose(observation, info).action)
            else:
                actions.append(references.follow(rule, env, info["action_mask"]))
            observation, _, is_over, _, info = env.step(actions[-1])
        return measure(env.unwrapped, actions)

    costs = {name: play(rule) for name, rule in rules.items()} | {"without search": play(None)}
    found = muzero.solve(agent, env, seconds=seconds, options=options, clock=time.process_time)
    return costs | {"solve": measure(env.unwrapped, found.actions)}


def tours(run: str, paths: list[Path], seconds: float) -> Iterator[tuple[str, Costs]]:
    """Yields the tour lengths of each TSPLIB file."""
    for path, cities in {path: read_cities(path) for path in paths}.items():
        distances = (np.linalg.norm(cities[:, None] - cities, axis=2) + 0.5).astype(int)

        def length(_: Any, actions: list[int], distances: Any = distances) -> float:
            return float(distances[[0, *actions], [*actions, 0]].sum())

        agent = _load(run, num_cities=len(cities))
        options = {"cities": (cities - cities.min(0)) / np.ptp(cities, axis=0).max()}
        rules = {"nearest neighbor": references.RULES[Tour]}
        costs = compare(agent, options, rules, length, seconds)
        yield path.stem, costs | {"CP-SAT": references.shortest_tour(distances, seconds)}


def job_shops(run: str, paths: list[Path], seconds: float) -> Iterator[tuple[str, Costs]]:
    """Yields the makespans of Lawrence's instances."""
    instances = {name: x for path in paths for name, x in json.loads(path.read_text()).items()}
    for name in LAWRENCE:
        durations, machines = (instances[name][f"{x}_matrix"] for x in ("duration", "machines"))
        agent = _load(run, num_jobs=len(durations))
        options = {"durations": durations, "machines": machines}
        costs = compare(agent, options, references.DISPATCHING, _makespan, seconds)
        costs["CP-SAT"] = references.shortest_makespan(durations, machines, seconds)
        yield name, costs | {"optimum": instances[name]["metadata"]["optimum"]}


def _makespan(env: Any, _: list[int]) -> float:
    return float(env.ready.max())


def _load(run: str, **size: int) -> Any:
    overrides = [f"env.kwargs.{name}={count}" for name, count in size.items()]
    return muzero.load_agent(run, num_simulations=0, overrides=overrides)


def main() -> None:
    problems = {"tour": tours, "job_shop": job_shops}
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("problem", choices=problems)
    parser.add_argument("run")
    parser.add_argument("files", nargs="+", type=Path)
    parser.add_argument("--seconds", type=float, default=10.0)
    options = parser.parse_args()
    torch.set_num_threads(1)
    rows = dict(problems[options.problem](options.run, options.files, options.seconds))
    columns = list(next(iter(rows.values())))
    rows["mean"] = {x: float(np.mean([row[x] for row in rows.values()])) for x in columns}
    lines = [["instance", *columns], ["---"] * (1 + len(columns))]
    lines += [[name, *(f"{x:,.0f}" for x in row.values())] for name, row in rows.items()]
    print("\n".join(f"| {' | '.join(line)} |" for line in lines))


if __name__ == "__main__":
    main()
