"""Public puzzles at their usual sizes, and the scores of agents that plan."""

# ruff: noqa: D102
import os
import re
import time
from functools import cache
from itertools import permutations
from pathlib import Path
from statistics import median
from typing import Any

import gymnasium
import numpy as np
from gymnasium import spaces

from muzero.evaluation.agent import Agent
from muzero.runs import Run
from suite.grid_games import MOVES, Cell, Grid, Step, moved
from suite.task import Result
from suite.trial import Trial, summary

LEVELS_VARIABLE = "BOXOBAN_LEVELS"
"""Names a directory with `train.txt` and `test.txt`; see docs/results.md."""


@cache
def read_levels(name: str) -> list[list[str]]:
    """Returns the rows of each level in one of Boxoban's files."""
    path = Path(os.environ.get(LEVELS_VARIABLE, "."), name)
    if not path.is_file():
        raise ValueError(f"{path} does not exist; set {LEVELS_VARIABLE} to the levels' directory")
    text = path.read_text(encoding="utf-8-sig")
    levels = [block.splitlines() for block in re.findall(r"(?:^#.*\n?)+", text, re.MULTILINE)]
    if not levels or any([len(row.rstrip()) for row in level] != [10] * 10 for level in levels):
        raise ValueError(f"{path} must hold levels of 10 rows with 10 cells each")
    return levels


class Boxoban(Grid):
    """Sokoban with the levels and rewards of Guez et al. (2018). A seed numbers a level."""

    def __init__(self, levels: str = "train.txt") -> None:
        super().__init__(num_planes=4, side=10)
        self.levels = levels

    def reset(self, *, seed: int | None = None, options: Any = None) -> tuple[Any, dict[str, Any]]:
        self.number = int(self.np_random.integers(2**31)) if seed is None else seed
        return super().reset(seed=seed)

    def generate(self) -> Any:
        levels = read_levels(self.levels)
        rows = levels[self.number % len(levels)]
        return tuple(
            frozenset(cell for cell in self.cells() if rows[cell[0]][cell[1]] in signs)
            for signs in ("#", ".*+", "$*", "@+")
        )

    def planes(self) -> Any:
        return self.state

    def step(self, action: Any) -> Step:
        walls, targets, boxes, (player,) = self.state
        placed = len(boxes & targets)
        following = moved(player, action)
        pushed = moved(following, action)
        if following in boxes and pushed not in walls | boxes:
            boxes = boxes - {following} | {pushed}
        if following not in walls | boxes:
            self.state = walls, targets, boxes, frozenset([following])
        is_solved = boxes == targets
        reward = len(boxes & targets) - placed + 10.0 * is_solved - 0.1
        return self.observe(), reward, is_solved, False, {"success": is_solved}


class Fifteen(gymnasium.Env[Any, Any]):
    """The 15-puzzle after 1 to 200 random actions. Only the solution earns a reward."""

    observation_space = spaces.Box(0, 15, (4, 4), np.int64)
    action_space = spaces.Discrete(len(MOVES))

    def reset(self, *, seed: int | None = None, options: Any = None) -> tuple[Any, dict[str, Any]]:
        super().reset(seed=seed)
        self.tiles = np.arange(16).reshape(4, 4)
        self.gap: Cell = 0, 0
        while self.is_solved():
            for _ in range(self.np_random.integers(1, 201)):
                self.step(self.np_random.integers(len(MOVES)))
        return self.tiles.copy(), {}

    def is_solved(self) -> bool:
        return bool((self.tiles.ravel() == np.arange(16)).all())

    def step(self, action: Any) -> Step:
        cell = moved(self.gap, action)
        if set(cell) <= {0, 1, 2, 3}:
            self.tiles[self.gap] = self.tiles[cell]
            self.tiles[cell] = 0
            self.gap = cell
        is_solved = self.is_solved()
        return self.tiles.copy(), float(is_solved), is_solved, False, {"success": is_solved}


class SmallPuzzle(gymnasium.Env[Any, Any]):
    """A puzzle with one start and a few hundred states. Only the solution earns a reward."""

    start: tuple[tuple[int, ...], ...]

    def __init__(self) -> None:
        shape = np.shape(self.start)
        self.observation_space = spaces.Box(0, int(np.max(self.start)), shape, np.int64)

    def reset(self, *, seed: int | None = None, options: Any = None) -> tuple[Any, dict[str, Any]]:
        super().reset(seed=seed)
        self.cells = np.array(self.start)
        return self.cells.copy(), {}

    def move(self, action: int) -> bool:
        """Changes `cells` if the action is possible, and returns whether the puzzle is solved."""
        raise NotImplementedError

    def step(self, action: Any) -> Step:
        is_solved = self.move(int(action))
        return self.cells.copy(), float(is_solved), is_solved, False, {"success": is_solved}


class Hanoi(SmallPuzzle):
    """The Tower of Hanoi with five discs: 243 states, and 31 moves. A row is a peg."""

    start = ((5, 4, 3, 2, 1), (0, 0, 0, 0, 0), (0, 0, 0, 0, 0))
    action_space = spaces.Discrete(6)

    def move(self, action: int) -> bool:
        source, target = list(permutations(self.cells, 2))[action]
        top = np.count_nonzero(source) - 1
        free = np.count_nonzero(target)
        if top >= 0 and (free == 0 or target[free - 1] > source[top]):
            target[free] = source[top]
            source[top] = 0
        return bool(self.cells[2].all())


class Five(SmallPuzzle):
    """The 2x3 sliding puzzle from its hardest position: 360 states, and 21 moves."""

    start = ((4, 5, 0), (1, 2, 3))
    action_space = spaces.Discrete(len(MOVES))

    def move(self, action: int) -> bool:
        gap = tuple(np.argwhere(self.cells == 0)[0])
        row, column = moved(gap, action)
        if 0 <= row < 2 and 0 <= column < 3:
            self.cells[gap] = self.cells[row, column]
            self.cells[row, column] = 0
        return bool(self.cells.tolist() == [[1, 2, 3], [4, 5, 0]])


def play(agent: Agent, seeds: range) -> Result:
    """Plays one episode at a time, and returns the scores and the work of the search."""
    env = agent.make_env()
    scores = []
    simulations = []
    start = time.process_time()
    for seed in seeds:
        agent.reset()
        before = agent.effort.simulations
        observation, info = env.reset(seed=seed)
        scores.append(0.0)
        ends = [False]
        while not any(ends):
            observation, reward, *ends, info = env.step(agent.choose(observation, info).action)
            scores[-1] += float(reward)
        if info.get("success", ends[0] and float(reward) > 0.0):
            simulations.append(agent.effort.simulations - before)

    found = summary(scores)
    found["solved"] = len(simulations) / len(seeds)
    found["seconds_per_episode"] = (time.process_time() - start) / len(seeds)
    if simulations:
        found["median_simulations"] = median(simulations)
    return found


def planned(trial: Trial, run: Run, *, overrides: tuple[str, ...] = ()) -> Result:
    """Scores the agent of a run on the task's held-out episodes."""
    first = trial.task.first_episode_seed
    return play(run.agent(overrides=overrides), range(first, first + trial.episodes))


gymnasium.register("SuiteBoxoban-v0", f"{__name__}:Boxoban", max_episode_steps=120)
gymnasium.register("SuiteFifteen-v0", f"{__name__}:Fifteen", max_episode_steps=120)
gymnasium.register("SuiteHanoi-v0", f"{__name__}:Hanoi", max_episode_steps=60)
gymnasium.register("SuiteFive-v0", f"{__name__}:Five", max_episode_steps=40)
