"""Combinatorial problems for the benchmarks, beyond the examples in `muzero.envs.problems`."""

import copy
import functools
import importlib
from typing import Any

import gymnasium
import numpy as np
from gymnasium import spaces

from muzero.envs.problems import Step


class JobShop(gymnasium.Env[Any, Any]):
    """Whenever several jobs wait for an idle machine, start one, for the shortest makespan.

    A reward is minus the growth of a lower bound on the makespan. Rows show a job's next two
    operations only, so their changes cannot be predicted exactly. `options` may hold `durations`
    and `machines`, each `[jobs, operations]`; a random instance has 5 or 10 machines.
    """

    UNIT = 100.0
    """The time that an observation or reward of 1 stands for."""

    def __init__(self, num_jobs: int = 10) -> None:
        self.observation_space = spaces.Box(-np.inf, np.inf, (num_jobs, 11), np.float32)
        self.action_space = spaces.Discrete(num_jobs)
        self.num_jobs = num_jobs

    def reset(self, *, seed: int | None = None, options: Any = None) -> tuple[Any, dict[str, Any]]:
        """Starts at the first choice."""
        super().reset(seed=seed)
        shape = self.num_jobs, int(self.np_random.choice([5, 10]))
        instance = options or {
            "durations": self.np_random.integers(1, 100, shape),
            "machines": self.np_random.random(shape).argsort(1),
        }
        # Two empty operations, on a machine that does not exist, follow the last one.
        durations, machines = np.array(instance["durations"]), np.array(instance["machines"])
        self.num_machines = int(machines.max()) + 1
        self.durations = np.pad(durations, ((0, 0), (0, 2)))
        self.machines = np.pad(machines, ((0, 0), (0, 2)), constant_values=self.num_machines)
        self.load = np.bincount(self.machines.ravel(), self.durations.ravel())
        self.work, self.operations = durations.sum(1), np.full(self.num_jobs, durations.shape[1])
        self.position, self.ready = np.zeros((2, self.num_jobs), np.int64)
        self.free, self.bound = np.zeros(self.num_machines + 1), 0.0
        self._advance()
        return self._observe()

    def step(self, action: Any) -> Step:
        """Starts a job's next operation, and then all that have no competitor."""
        before = self.bound
        self._start(int(action))
        self._advance()
        observation, info = self._observe()
        return observation, (before - self.bound) / self.UNIT, not self.work.any(), False, info

    def ahead(self, matrix: Any, count: int = 0) -> Any:
        """Returns each job's entry of `matrix` for its next operation, or `count` after that."""
        return matrix[np.arange(self.num_jobs), self.position + count]

    def _start(self, job: int) -> None:
        machine, duration = (x[job, self.position[job]] for x in (self.machines, self.durations))
        self.ready[job] = self.free[machine] = self.now + duration
        self.work[job] -= duration
        self.load[machine] -= duration
        self.position[job] += 1

    def _advance(self) -> None:
        while self.work.any():
            machine = self.ahead(self.machines)
            self.starts = np.maximum(self.ready, self.free[machine])
            first = int(np.where(self.work > 0, self.starts, np.inf).argmin())
            self.now = self.starts[first]
            self.waiting = (self.starts == self.now) & (machine == machine[first])
            if self.waiting.sum() > 1:
                break
            self._start(first)
        self.ends = np.maximum(self.free, self.now) + self.load
        self.bound = float(max(self.ends.max(), (self.starts + self.work).max()))

    def _observe(self) -> tuple[Any, dict[str, Any]]:
        machine, following = self.ahead(self.machines), self.ahead(self.machines, 1)
        queued = np.bincount(machine, self.ahead(self.durations), self.num_machines + 1)
        times = [
            self.starts - self.now,
            self.ahead(self.durations),
            self.ahead(self.durations, 1),
            self.work,
            self.bound - self.starts - self.work,
            self.bound - self.ends[machine],
            self.bound - self.ends[following],
            (np.maximum(self.free - self.now, 0) + queued)[following],
        ]
        is_open, left = self.work > 0, self.operations - self.position
        rows = np.column_stack([self.waiting, is_open, left / 10, *np.divide(times, self.UNIT)])
        return (rows * is_open[:, None]).astype(np.float32), {"action_mask": self.waiting}


class IndependentSet(gymnasium.Env[Any, Any]):
    """Pick the heaviest nodes of a random graph, no two of which are neighbors."""

    def __init__(self, num_nodes: int = 20, density: float = 0.2) -> None:
        self.observation_space = spaces.Dict(
            edges=spaces.Box(0, 1, (num_nodes, num_nodes), np.float32),
            free=spaces.MultiBinary(num_nodes),
            weights=spaces.Box(0, 1, (num_nodes,), np.float32),
        )
        self.action_space = spaces.Discrete(num_nodes)
        self.num_nodes, self.density = num_nodes, density

    def reset(self, *, seed: int | None = None, options: Any = None) -> tuple[Any, dict[str, Any]]:
        """Starts with all nodes free."""
        super().reset(seed=seed)
        upper = np.triu(self.np_random.random((self.num_nodes, self.num_nodes)) < self.density, 1)
        self.edges, self.free = upper | upper.T, np.ones(self.num_nodes, np.bool_)
        self.weights = self.np_random.uniform(0.1, 1.0, self.num_nodes).astype(np.float32)
        return self._observe()

    def step(self, action: Any) -> Step:
        """Picks a node, which rules out its neighbors."""
        self.free = self.free & ~self.edges[action]
        self.free[action] = False
        observation, info = self._observe()
        return observation, float(self.weights[action]), not self.free.any(), False, info

    def _observe(self) -> tuple[Any, dict[str, Any]]:
        edges, free = self.edges.astype(np.float32), self.free.astype(np.int8)
        observation = {"edges": edges, "free": free, "weights": self.weights}
        return observation, {"action_mask": self.free | ~self.free.any()}


@functools.cache
def _compiled_cvrp() -> Any:
    """Returns an environment whose copies share its compiled functions."""
    wrapper = importlib.import_module("jumanji.wrappers").JumanjiToGymWrapper
    return wrapper(importlib.import_module("jumanji").make("CVRP-v1"))


class Delivery(gymnasium.Env[Any, Any]):
    """Jumanji's `CVRP-v1`, vehicle routing with 20 customers, with its own observations.

    Jumanji's Gymnasium wrapper cannot be registered, since it unwraps to another kind of object.
    """

    def __init__(self) -> None:
        self._env = copy.copy(_compiled_cvrp())
        self.observation_space = self._env.observation_space
        self.action_space = self._env.action_space

    def reset(self, *, seed: int | None = None, options: Any = None) -> tuple[Any, dict[str, Any]]:
        """Starts in the depot."""
        super().reset(seed=seed)
        self.seen, _ = self._env.reset(seed=int(self.np_random.integers(2**31)))
        return self.seen, {"action_mask": self.seen["action_mask"]}

    def step(self, action: Any) -> Step:
        """Drives to a customer, or to the depot (action 0), which refills the vehicle."""
        self.seen, reward, is_over, _, _ = self._env.step(np.int32(action))
        return self.seen, reward, is_over, False, {"action_mask": self.seen["action_mask"]}


for _problem in (JobShop, IndependentSet, Delivery):
    gymnasium.register(f"{_problem.__name__}-v0", f"{__name__}:{_problem.__name__}")
