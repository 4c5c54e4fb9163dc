"""The summary names the cause of a fallback, and the search that the agent really has."""

import gymnasium
import numpy as np
import pytest
from gymnasium import spaces

from muzero.config.algorithms import algorithm_of
from muzero.runtime.assembly.components import Builder
from muzero.train.summary import summary
from tests.train.layouts import resolved


class Screen(gymnasium.Env):
    """The actions move a square. The sides are primes by default, so the image has no tiles."""

    action_space = spaces.Discrete(4)

    def __init__(self, shape=(37, 41, 3), dtype="uint8", is_part=False, size=4):
        self._box = spaces.Box(0, 255, tuple(shape), dtype)
        self._is_part = is_part
        self._size = size
        parts = spaces.Dict(image=self._box, clock=spaces.Box(0, 1, (1,)))
        self.observation_space = parts if is_part else self._box

    def reset(self, *, seed=None, options=None):
        super().reset(seed=seed)
        self._place = self.np_random.integers(30, size=2)
        return self._observe(), {}

    def step(self, action):
        self._place = np.clip(self._place + [(0, 1), (1, 0), (0, -1), (-1, 0)][action], 0, 30)
        return self._observe(), float(self._place[0] == 0), False, False, {}

    def _observe(self):
        image = np.zeros(self._box.shape, self._box.dtype)
        top, left = self._place
        image[top : top + self._size, left : left + self._size] = 255
        return {"image": image, "clock": np.zeros(1, np.float32)} if self._is_part else image


gymnasium.register("Screen-v0", Screen, max_episode_steps=30)
SCREEN = f"env=gym env.id={__name__}:Screen-v0 replay.max_env_steps=5000"


def summary_of(command):
    builder = Builder.of(resolved(command))
    return summary(builder, builder.network())


@pytest.mark.medium
@pytest.mark.parametrize(
    ("argument", "causes"),
    [
        ("dtype=float32", ["37x41 array", "no square tiles", "dtype uint8"]),
        ("shape=[37,41,4]", ["1 or 3 channels, not 4"]),
        ("is_part=true", ["37x41 array", "not in a Dict or Tuple"]),
        ("size=1", ["one pixel thin", "more than a grid's 32 cells"]),
    ],
)
def test_fallback_for_an_image_names_its_cause(argument, causes):
    fallback = summary_of(f"{SCREEN} env.kwargs.{argument}")["fallback"]
    assert [cause for cause in causes if cause not in fallback] == []
    assert "only that screen, as uint8 with 1 or 3 channels" in fallback


@pytest.mark.medium
def test_advised_screen_needs_no_fallback():
    assert algorithm_of(resolved(SCREEN)).name == "muzero"


@pytest.mark.parametrize(
    ("command", "search"),
    [
        ("env=open_spiel env.game=kuhn_poker", "no model or search"),
        ("env=gym env.id=CartPole-v1", "no model or search"),
        ("experiment=tictactoe search=puct", "puct, 50 simulations in self-play"),
    ],
)
def test_summary_names_the_search(command, search):
    assert search in summary_of(command)["search"]
