"""Small custom environments, written as plain Gymnasium classes that do not use the trainer."""

from typing import Any

import gymnasium as gym
import numpy as np
from gymnasium import spaces
from gymnasium.envs.registration import register


class Lamp(gym.Env[Any, Any]):
    """Press the button of the one lit lamp among four. Episodes have one step."""

    def __init__(self, price: float = 1.0) -> None:
        self.observation_space = spaces.MultiBinary(4)
        self.action_space = spaces.Discrete(4)
        self.price = price

    def reset(
        self, *, seed: int | None = None, options: dict[str, Any] | None = None
    ) -> tuple[Any, dict[str, Any]]:
        """Starts an episode."""
        super().reset(seed=seed)
        self.lit = int(self.np_random.integers(4))
        return self._observation(), {}

    def _observation(self) -> Any:
        return np.eye(4, dtype=np.int8)[self.lit]

    def step(self, action: int) -> tuple[Any, float, bool, bool, dict[str, Any]]:
        """Applies an action."""
        return self._observation(), self.price * float(action == self.lit), True, False, {}


class Key(gym.Env[Any, Any]):
    """Fetch the key, then go to the door, on 5x5 cells."""

    MOVES = ((-1, 0), (1, 0), (0, -1), (0, 1))

    def __init__(self, size: int = 5) -> None:
        self.size = size
        self.observation_space = spaces.Box(0, 1, (3, size, size), np.float32)
        self.action_space = spaces.Discrete(4)

    def reset(
        self, *, seed: int | None = None, options: dict[str, Any] | None = None
    ) -> tuple[Any, dict[str, Any]]:
        """Starts an episode."""
        super().reset(seed=seed)
        cells = self.np_random.choice(self.size**2, 3, replace=False)
        self.me, self.key, self.door = ([int(c) // self.size, int(c) % self.size] for c in cells)
        self.has_key = False
        return self._observation(), {}

    def _observation(self) -> Any:
        planes = np.zeros((3, self.size, self.size), np.float32)
        planes[0][tuple(self.me)] = 1
        if not self.has_key:
            planes[1][tuple(self.key)] = 1
        planes[2][tuple(self.door)] = 1
        return planes

    def step(self, action: int) -> tuple[Any, float, bool, bool, dict[str, Any]]:
        """Applies an action."""
        for axis in range(2):
            self.me[axis] = min(max(self.me[axis] + self.MOVES[action][axis], 0), self.size - 1)
        reward, done = -0.01, False
        if not self.has_key and self.me == self.key:
            self.has_key, reward = True, 0.5
        elif self.has_key and self.me == self.door:
            reward, done = 1.0, True
        return self._observation(), reward, done, False, {}


class Market(gym.Env[Any, Any]):
    """Trade a stock for 20 days, given a signal of tomorrow's price. Rewards are in thousands."""

    def __init__(self) -> None:
        self.observation_space = spaces.Box(-np.inf, np.inf, (3,), np.float64)
        self.action_space = spaces.Discrete(2)

    def reset(
        self, *, seed: int | None = None, options: dict[str, Any] | None = None
    ) -> tuple[Any, dict[str, Any]]:
        """Starts an episode."""
        super().reset(seed=seed)
        self.day = 0
        self.signal = self.np_random.normal(size=2)
        return self._observation(), {}

    def _observation(self) -> Any:
        return np.array([*self.signal, self.day / 20])

    def step(self, action: int) -> tuple[Any, float, bool, bool, dict[str, Any]]:
        """Applies an action."""
        reward = float(action) * 5000.0 * (self.signal[0] - self.signal[1])
        self.day += 1
        self.signal = self.np_random.normal(size=2)
        return self._observation(), reward, self.day == 20, False, {}


class Corridor(gym.Env[Any, Any]):
    """Twelve cells; the only reward lies at the far end."""

    def __init__(self, length: int = 12) -> None:
        self.length = length
        self.observation_space = spaces.Discrete(length)
        self.action_space = spaces.Discrete(2)

    def reset(
        self, *, seed: int | None = None, options: dict[str, Any] | None = None
    ) -> tuple[Any, dict[str, Any]]:
        """Starts an episode."""
        super().reset(seed=seed)
        self.position = 0
        return self.position, {}

    def step(self, action: int) -> tuple[Any, float, bool, bool, dict[str, Any]]:
        """Applies an action."""
        self.position = max(self.position + (1 if action else -1), 0)
        done = self.position == self.length - 1
        return self.position, float(done), done, False, {}


class Three(gym.Env[Any, Any]):
    """Two-player three in a row on a 4x4 board."""

    num_players = 2

    def __init__(self) -> None:
        self.observation_space = spaces.Box(-1, 1, (4, 4), np.int8)
        self.action_space = spaces.Discrete(16)

    def reset(
        self, *, seed: int | None = None, options: dict[str, Any] | None = None
    ) -> tuple[Any, dict[str, Any]]:
        """Starts an episode."""
        super().reset(seed=seed)
        self.board, self.player = np.zeros((4, 4), np.int8), 0
        return self.board.copy(), self._info()

    def _info(self) -> dict[str, Any]:
        return {
            "to_play": self.player,
            "action_mask": (self.board.reshape(-1) == 0).astype(np.int8),
        }

    def step(self, action: int) -> tuple[Any, float, bool, bool, dict[str, Any]]:
        """Applies an action."""
        mark = 1 - 2 * self.player
        self.board.reshape(-1)[action] = mark
        mine = self.board == mark
        lines = [mine[r, c : c + 3] for r in range(4) for c in (0, 1)]
        lines += [mine[r : r + 3, c] for r in (0, 1) for c in range(4)]
        for r in (0, 1):
            for c in (0, 1):
                block = mine[r : r + 3, c : c + 3]
                lines += [np.diag(block), np.diag(block[::-1])]
        won = any(line.all() for line in lines)
        done = won or bool((self.board != 0).all())
        self.player = 1 - self.player
        return self.board.copy(), float(won), done, False, self._info()


class Rain(gym.Env[Any, Any]):
    """Catch four drifting drops in turn, on an 8x8 grid rendered as a grayscale image."""

    SIDE, CELL, DROPS = 8, 4, 4

    def __init__(self) -> None:
        self.observation_space = spaces.Box(0, 255, (self.SIDE * self.CELL,) * 2, np.uint8)
        self.action_space = spaces.Discrete(3)

    def reset(
        self, *, seed: int | None = None, options: dict[str, Any] | None = None
    ) -> tuple[Any, dict[str, Any]]:
        """Starts an episode."""
        super().reset(seed=seed)
        self.position, self.drops = self.SIDE // 2, 0
        self._start_drop()
        return self._observation(), {}

    def _start_drop(self) -> None:
        self.row, self.column = 0, int(self.np_random.integers(self.SIDE))
        self.slide = int(self.np_random.integers(-1, 2))

    def _observation(self) -> Any:
        cells = np.zeros((self.SIDE, self.SIDE), np.uint8)
        cells[self.row, self.column] = 255
        cells[-1, max(self.position - 1, 0) : self.position + 2] = 128
        return cells.repeat(self.CELL, 0).repeat(self.CELL, 1)

    def step(self, action: int) -> tuple[Any, float, bool, bool, dict[str, Any]]:
        """Applies an action."""
        self.position = min(max(self.position + action - 1, 0), self.SIDE - 1)
        if not 0 <= self.column + self.slide < self.SIDE:
            self.slide = -self.slide
        self.row, self.column = self.row + 1, self.column + self.slide
        if self.row < self.SIDE - 1:
            return self._observation(), 0.0, False, False, {}
        caught = abs(self.column - self.position) <= 1
        image = self._observation()
        self.drops += 1
        self._start_drop()
        return image, float(caught), self.drops == self.DROPS, False, {}


class Inventory(gym.Env[Any, Any]):
    """Order 0 to 10 units a day, to sell from the fourth day on. Unmet demand is lost.

    The observation is the stock, followed by the three orders that have not arrived.
    """

    MEAN_DEMAND, PRICE, COST, STORAGE = 5, 4.0, 2.0, 0.25

    def __init__(self) -> None:
        self.observation_space = spaces.Box(0, np.inf, (4,), np.float32)
        self.action_space = spaces.Discrete(11)

    def reset(
        self, *, seed: int | None = None, options: dict[str, Any] | None = None
    ) -> tuple[Any, dict[str, Any]]:
        """Starts an episode."""
        super().reset(seed=seed)
        self.units = np.array([10, 5, 5, 5], np.float32)
        return self.units.copy(), {}

    def step(self, action: int) -> tuple[Any, float, bool, bool, dict[str, Any]]:
        """Applies an action."""
        stock, arriving, *later = self.units
        sold = min(stock, self.np_random.poisson(self.MEAN_DEMAND))
        self.units = np.array([stock - sold + arriving, *later, action], np.float32)
        profit = self.PRICE * sold - self.COST * action - self.STORAGE * (stock - sold)
        return self.units.copy(), float(profit), False, False, {}


class Delayed(gym.ActionWrapper[Any, Any, Any]):
    """Applies each continuous action three steps after it is chosen."""

    def reset(self, *, seed: int | None = None, options: dict[str, Any] | None = None) -> Any:
        """Starts an episode, whose first three actions are 0."""
        self._waiting = [np.zeros_like(self.action_space.sample())] * 3
        return self.env.reset(seed=seed, options=options)

    def action(self, action: Any) -> Any:
        """Returns the action that is due."""
        due, *self._waiting = *self._waiting, np.array(action)
        return due


def without_velocities(env_id: str, render_mode: str | None = None) -> gym.Env[Any, Any]:
    """Creates an environment in which every other feature is a velocity, and hides those."""
    env = gym.make(env_id, render_mode=render_mode).unwrapped
    space: Any = env.observation_space
    space = spaces.Box(space.low[::2], space.high[::2])
    return gym.wrappers.TransformObservation(env, lambda seen: seen[::2], space)


def delayed_pendulum(render_mode: str | None = None) -> gym.Env[Any, Any]:
    """Creates Pendulum with delayed actions."""
    return Delayed(gym.make("Pendulum-v1", render_mode=render_mode).unwrapped)


register("BlindPole-v0", "suite.small_games:without_velocities", kwargs={"env_id": "CartPole-v1"})
register("BlindCar-v0", "suite.small_games:without_velocities", kwargs={"env_id": "MountainCar-v0"})
register("DelayedPendulum-v0", "suite.small_games:delayed_pendulum")
register("Inventory-v0", "suite.small_games:Inventory")
register("Lamp-v0", "suite.small_games:Lamp", max_episode_steps=1)
register("Pennies-v0", "suite.small_games:Lamp", max_episode_steps=1, kwargs={"price": 0.001})
register("Key-v0", "suite.small_games:Key", max_episode_steps=50)
register("Market-v0", "suite.small_games:Market")
register("Corridor-v0", "suite.small_games:Corridor", max_episode_steps=100)
register("Three-v0", "suite.small_games:Three")
register("Rain-v0", "suite.small_games:Rain")
