"""Three combinatorial problems with a row for each entity, as examples to run and to copy.

Use them as `env=gym env.id=muzero.envs.problems:muzero/Tour-v0`. Each episode is a new random
instance, unless `reset` gets one in `options`.
"""

from typing import Any

import gymnasium
import numpy as np
from gymnasium import spaces

Step = tuple[Any, float, bool, bool, dict[str, Any]]


def _instance(options: Any, size_argument: str, **random: Any) -> list[Any]:
    """Returns the arrays of `options` in the order of the `random` ones, or else those."""
    if not options:
        return list(random.values())
    if not random.keys() <= options.keys():
        raise ValueError(f"an instance needs the options {list(random)}, but has {list(options)}")
    arrays = []
    for name, default in random.items():
        array = np.array(options[name], float)
        if array.shape != default.shape:
            raise ValueError(
                f"options[{name!r}] has the shape {array.shape}, but {size_argument}="
                f"{len(default)} needs {default.shape}"
            )
        arrays.append(array)
    return arrays


class Tour(gymnasium.Env[Any, Any]):
    """Visit all cities and return (TSP). Columns: x, y, and whether visited, current and first.

    `options={"cities": [[x, y], ...]}` sets the instance, with coordinates from 0 to 1.
    """

    def __init__(self, num_cities: int = 12) -> None:
        self.observation_space = spaces.Box(0, 1, (num_cities, 5), np.float32)
        self.action_space = spaces.Discrete(num_cities)
        self.num_cities = num_cities

    def reset(self, *, seed: int | None = None, options: Any = None) -> tuple[Any, dict[str, Any]]:
        """Starts in the first city."""
        super().reset(seed=seed)
        cities = self.np_random.random((self.num_cities, 2))
        (self.cities,) = _instance(options, "num_cities", cities=cities)
        self.at, self.visited = 0, np.arange(self.num_cities) == 0
        return self._observe()

    def step(self, action: Any) -> Step:
        """Moves to a city, and from the last one back to the first."""
        path = [self.at, int(action)]
        self.at, self.visited[action] = int(action), True
        if is_over := bool(self.visited.all()):
            path.append(0)
        length = np.linalg.norm(np.diff(self.cities[path], axis=0), axis=1).sum()
        observation, info = self._observe()
        return observation, -float(length), is_over, False, info

    def _observe(self) -> tuple[Any, dict[str, Any]]:
        rows = np.zeros((self.num_cities, 5), np.float32)
        rows[:, :2], rows[:, 2], rows[self.at, 3], rows[0, 4] = self.cities, self.visited, 1, 1
        return rows, {"action_mask": ~self.visited | self.visited.all()}


class Knapsack(gymnasium.Env[Any, Any]):
    """Pack the most valuable items. Columns: weight, value, whether taken, and the room left.

    `options={"weights": [...], "values": [...]}` sets the instance, with numbers from 0 to 1.
    """

    def __init__(self, num_items: int = 20, capacity: float = 3.0) -> None:
        self.observation_space = spaces.Box(0, max(capacity, 1.0), (num_items, 4), np.float32)
        self.action_space = spaces.Discrete(num_items)
        self.num_items, self.capacity = num_items, capacity

    def reset(self, *, seed: int | None = None, options: Any = None) -> tuple[Any, dict[str, Any]]:
        """Starts with an empty knapsack."""
        super().reset(seed=seed)
        weights, values = self.np_random.uniform(0.1, 1.0, (2, self.num_items))
        self.weights, self.values = _instance(options, "num_items", weights=weights, values=values)
        if options and self.weights.min() > self.capacity:
            raise ValueError(f"no item fits capacity={self.capacity}; scale the weights to it")
        self.taken, self.room = np.zeros(self.num_items, np.bool_), self.capacity
        return self._observe()

    def step(self, action: Any) -> Step:
        """Packs an item. The episode ends when no other one fits."""
        self.taken[action], self.room = True, self.room - self.weights[action]
        observation, info = self._observe()
        return observation, float(self.values[action]), not self._fits().any(), False, info

    def _fits(self) -> Any:
        return ~self.taken & (self.weights <= self.room)

    def _observe(self) -> tuple[Any, dict[str, Any]]:
        room, fits = np.full(self.num_items, self.room), self._fits()
        rows = np.column_stack([self.weights, self.values, self.taken, room]).astype(np.float32)
        return rows, {"action_mask": fits | ~fits.any()}


class Jobs(gymnasium.Env[Any, Any]):
    """Order jobs on one machine, for the least weighted tardiness.

    Each column is an entry of a `Dict`. Deadlines count from the current time.
    `options={"duration": [...], "weight": [...], "deadline": [...]}` sets the instance.
    """

    def __init__(self, num_jobs: int = 15) -> None:
        column = spaces.Box(-np.inf, np.inf, (num_jobs,), np.float32)
        names = "duration", "weight", "deadline"
        self.observation_space = spaces.Dict(
            {name: column for name in names} | {"done": spaces.MultiBinary(num_jobs)}
        )
        self.action_space = spaces.Discrete(num_jobs)
        self.num_jobs = num_jobs

    def reset(self, *, seed: int | None = None, options: Any = None) -> tuple[Any, dict[str, Any]]:
        """Starts at time 0, with deadlines that not all jobs can meet."""
        super().reset(seed=seed)
        duration, weight = self.np_random.uniform(0.1, 1.0, (2, self.num_jobs))
        deadline = duration.sum() * self.np_random.uniform(0.1, 0.7, self.num_jobs)
        self.duration, self.weight, self.deadline = _instance(
            options, "num_jobs", duration=duration, weight=weight, deadline=deadline
        )
        self.done = np.zeros(self.num_jobs, np.bool_)
        return self._observe()

    def step(self, action: Any) -> Step:
        """Runs a job. Each unfinished one costs its weight per unit of time that it is late."""
        self.deadline = self.deadline - self.duration[action]
        late = np.clip(-self.deadline, 0.0, self.duration[action])
        cost = float((self.weight * late)[~self.done].sum())
        self.done[action] = True
        observation, info = self._observe()
        return observation, -cost, bool(self.done.all()), False, info

    def _observe(self) -> tuple[Any, dict[str, Any]]:
        columns = {"duration": self.duration, "weight": self.weight, "deadline": self.deadline}
        observation = {name: each.astype(np.float32) for name, each in columns.items()}
        mask = ~self.done | self.done.all()
        return observation | {"done": self.done.astype(np.int8)}, {"action_mask": mask}


for _problem in (Tour, Knapsack, Jobs):  # in a namespace, since users may choose the same names
    gymnasium.register(f"muzero/{_problem.__name__}-v0", f"{__name__}:{_problem.__name__}")
