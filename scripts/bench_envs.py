"""Measures the CPU time per step that the adapters add to that of the environment itself.

Both sides play the same random actions, in alternating rounds of which the fastest counts.
"""

import argparse
import importlib.util
import time
import warnings
from collections.abc import Callable
from contextlib import closing
from typing import Any

import gymnasium
import numpy as np

from muzero.config.environments import GymConfig
from muzero.envs.gym.actions import GymActions
from muzero.envs.registry import make_env

NUM_ROUNDS = 15
Step = Callable[[Any], Any]


def single(task: str, size: int) -> Step:
    envs = [gymnasium.make(task, disable_env_checker=True) for _ in range(size)]
    for seed, env in enumerate(envs):
        env.reset(seed=seed)

    def step(actions: Any) -> None:
        for env, action in zip(envs, actions, strict=True):
            _, _, terminated, truncated, _ = env.step(action)
            if terminated or truncated:
                env.reset()

    return step


def vector(task: str, size: int) -> Step:
    envs = gymnasium.make_vec(task, size, "vector_entry_point")
    envs.reset(seed=0)
    return lambda actions: envs.step(np.asarray(actions))


def pool(task: str, size: int) -> Step:
    import envpool

    warnings.filterwarnings("ignore", ".*precision lowered by casting")
    envs = envpool.make_gymnasium(task, num_envs=size, num_threads=1)
    envs.reset()
    return lambda actions: envs.step(np.asarray(actions))


KINDS: dict[str, tuple[Callable[[str, int], Step], dict[str, Any], int, list[str]]] = {
    "single": (single, {}, 32, ["CartPole-v1", "Pendulum-v1", "Taxi-v4"]),
    "vector": (vector, {"vectorization": "vector_entry_point"}, 256, ["CartPole-v1"]),
    "envpool": (
        pool,
        {"library": "envpool", "kwargs": {"num_threads": 1}},
        256,
        ["CartPole-v1", "Pendulum-v1"],
    ),
}


def microseconds(step: Step, batches: list[Any]) -> float:
    start = time.process_time()
    for actions in batches:
        step(actions)
    return 1e6 * (time.process_time() - start) / (len(batches) * len(batches[0]))


def measure(kind: str, task: str, num_steps: int) -> tuple[float, float]:
    """Returns the microseconds per step without and with the adapter."""
    make, settings, size, _ = KINDS[kind]
    bare, rng = make(task, size), np.random.default_rng(0)
    converter = GymActions(task, gymnasium.make(task).action_space)
    with closing(make_env(GymConfig(id=task, name=task, **settings), size)) as env:
        now, ours = env.reset(0), []
        for _ in range(num_steps):  # recorded once, so that masks are respected
            ours.append(env.spec.actions.random_moves(now.legal, rng))
            now = env.step(ours[-1])
        theirs: list[Any] = [list(map(converter.to_env, each.tolist())) for each in ours]
        if kind != "single":
            theirs = list(map(np.array, theirs))
        rounds = []
        for _ in range(NUM_ROUNDS):
            env.reset(0)
            rounds.append((microseconds(bare, theirs), microseconds(env.step, ours)))
    without, adapted = np.min(rounds, axis=0)
    return without, adapted


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--kinds", nargs="+", choices=KINDS, default=list(KINDS))
    parser.add_argument("--steps", type=int, default=60, help="of each environment, per round")
    arguments = parser.parse_args()
    print("kind     task          environments  alone  adapted  overhead (microseconds per step)")
    for kind in arguments.kinds:
        if kind == "envpool" and importlib.util.find_spec("envpool") is None:
            print("envpool  skipped: it is not installed")
            continue
        for task in KINDS[kind][3]:
            alone, adapted = measure(kind, task, arguments.steps)
            size = KINDS[kind][2]
            print(f"{kind:9}{task:14}{size:12}{alone:7.2f}{adapted:9.2f}{adapted - alone:10.2f}")


if __name__ == "__main__":
    main()
