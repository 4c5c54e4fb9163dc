"""Small tasks on grids, whose rules and best play are known."""

import gymnasium
import numpy as np
from gymnasium import spaces

SIDE = 4
MOVES = ((-1, 0), (0, 1), (1, 0), (0, -1))
FORMS = {
    "planes": spaces.Box(0, 1, (2, SIDE, SIDE), np.float32),
    "last": spaces.Box(0, 1, (SIDE, SIDE, 2), np.bool_),
    "codes": spaces.Box(0, 255, (SIDE, SIDE), np.uint8),
    "image": spaces.Box(0, 255, (9 * SIDE, 9 * SIDE, 3), np.uint8),
    "parts": spaces.Dict(
        grid=spaces.Box(0, 1, (2, SIDE, SIDE), np.uint8), clock=spaces.Box(0, 1, (1,), np.float32)
    ),
}
SPRITES = np.random.default_rng(0).integers(256, size=(4, 9, 9, 3), dtype=np.uint8)


def draw(codes, sprites):
    """Returns the image `[H s, W s, C]` with one of the sprites `[K, s, s, C]` in each cell."""
    return np.concatenate(np.concatenate(sprites[codes], 1), 1)


class Walk(gymnasium.Env):
    """Reaching a random goal earns 1. Moves off the grid are masked."""

    def __init__(self, form="planes"):
        self.form, self.observation_space = form, FORMS[form]
        self.action_space = spaces.Discrete(len(MOVES))

    def reset(self, *, seed=None, options=None):
        super().reset(seed=seed)
        cells = self.np_random.choice(SIDE * SIDE, 2, replace=False)
        self.player, self.goal = (divmod(int(cell), SIDE) for cell in cells)
        self.clock = 0
        return self._observe()

    def step(self, action):
        assert self._legal()[action]
        self.player, self.clock = tuple(np.add(self.player, MOVES[action])), self.clock + 1
        (observation, info), has_won = self._observe(), self.player == self.goal
        return observation, float(has_won), has_won, False, info

    def _legal(self):
        reached = np.add(self.player, MOVES)
        return ((reached >= 0) & (reached < SIDE)).all(1)

    def _observe(self):
        planes = np.zeros((2, SIDE, SIDE), np.uint8)
        planes[0][self.player] = planes[1][self.goal] = 1
        observation = {
            "planes": planes.astype(np.float32),
            "last": planes.transpose(1, 2, 0) > 0,
            "codes": planes[0] + 2 * planes[1],
            "image": draw(planes[0] + 2 * planes[1], SPRITES),
            "parts": {"grid": planes, "clock": np.float32([self.clock % 2])},
        }[self.form]
        return observation, {"action_mask": self._legal()}


class Odd(Walk):
    """`Walk` with one property that the automatic choices have to notice."""

    def __init__(self, kind, form="planes"):
        super().__init__(form)
        self.kind = kind

    def step(self, action):
        if self.kind == "slippery":
            self.player = self.player if self.np_random.random() < 0.5 else self._moved(action)
            return self._result(0.0)
        self.player = self._moved(action)
        return self._result(1.0 if self.kind == "income" else 0.0)

    def _moved(self, action):
        return tuple(np.add(self.player, MOVES[action]))

    def _result(self, income):
        (observation, info), has_won = self._observe(), self.player == self.goal
        if self.kind == "real":
            observation = 0.5 * observation + 0.5 * self.np_random.random(observation.shape, "f4")
        if self.kind == "noisy":
            observation ^= self.np_random.integers(2, size=observation.shape, dtype=np.uint8)
        return observation, income + has_won, has_won, False, info


class Rest(gymnasium.Env):
    """A step earns `shift`, and `bonus` more in the last cell. Action 4 waits; no episode ends.

    With a `delay`, the agent can leave its first cell only after that many steps.
    """

    observation_space = spaces.Box(0, 1, (1, SIDE, SIDE), np.float32)
    action_space = spaces.Discrete(len(MOVES) + 1)

    def __init__(self, shift=-1.0, bonus=1.0, delay=0):
        self.shift = shift
        self.bonus = bonus
        self.delay = delay

    def reset(self, *, seed=None, options=None):
        super().reset(seed=seed)
        self.player = (2, 2)
        self.closed = self.delay
        return self._observe(), {}

    def step(self, action):
        if action < len(MOVES) and not self.closed:
            self.player = tuple(np.add(self.player, MOVES[action]).clip(0, SIDE - 1).tolist())
        self.closed = max(self.closed - 1, 0)
        reward = self.shift + self.bonus * (self.player == (SIDE - 1, SIDE - 1))
        return self._observe(), reward, False, False, {}

    def _observe(self):
        planes = np.zeros((1, SIDE, SIDE), np.float32)
        planes[0][self.player] = 1
        return planes


class Tiles(gymnasium.Env):
    """Numbered tiles, which an action shifts along one axis."""

    action_space = spaces.Discrete(2)

    def __init__(self, side=4, num_kinds=10):
        self.observation_space = spaces.Box(0, num_kinds - 1, (side, side), np.int64)

    def reset(self, *, seed=None, options=None):
        super().reset(seed=seed)
        self.tiles = self.np_random.integers(self.observation_space.high + 1)
        return self.tiles, {}

    def step(self, action):
        self.tiles = np.roll(self.tiles, 1, action)
        return self.tiles, float(self.tiles[0, 0] == 0), False, False, {}


gymnasium.register("GridTiles-v0", Tiles, max_episode_steps=12)
gymnasium.register("GridRest-v0", Rest, max_episode_steps=20)
gymnasium.register("GridOdd-v0", Odd, max_episode_steps=12)
gymnasium.register("GridWalk-v0", Walk, max_episode_steps=12)
TASK = ("env=gym", "env.id=tests.grids.games:GridWalk-v0", "algorithm=muzero")
REST = ("env=gym", "env.id=tests.grids.games:GridRest-v0")
