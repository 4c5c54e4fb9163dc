"""Defines a custom environment, trains an agent on it and plays: `python own_game.py`.

The commands also work from this directory: `muzero-train env=gym env.id=own_game:Catch-v0`, then
`muzero-play run=latest web=true` to watch the agent.
"""

import sys

import gymnasium
import numpy as np
from gymnasium import spaces

import muzero


class Catch(gymnasium.Env):
    """Move a bar under a falling ball. A catch earns 1, and a miss -1."""

    metadata = {"render_modes": ["ansi"], "render_fps": 4}
    rows, columns = 6, 5

    def __init__(self, render_mode=None):
        self.render_mode = render_mode
        self.action_space = spaces.Discrete(3)  # left, stay, right
        self.observation_space = spaces.Box(0, 1, (2, self.rows, self.columns), np.float32)

    def reset(self, *, seed=None, options=None):
        super().reset(seed=seed)
        self.row = 0
        self.ball, self.bar = self.np_random.integers(self.columns, size=2)
        return self.observation(), {}

    def step(self, action):
        self.row += 1
        self.bar = min(max(self.bar + action - 1, 0), self.columns - 1)
        over = self.row == self.rows - 1
        reward = 0.0 if not over else 1.0 if self.bar == self.ball else -1.0
        return self.observation(), reward, over, False, {}

    def observation(self):
        """Returns one plane for the ball and one for the bar."""
        planes = np.zeros(self.observation_space.shape, np.float32)
        planes[0, self.row, self.ball] = planes[1, -1, self.bar] = 1
        return planes

    def render(self):
        ball, bar = self.observation().astype(int)
        return "\n".join("".join(".o="[cell] for cell in row) for row in np.maximum(ball, 2 * bar))


gymnasium.register("Catch-v0", Catch)

if __name__ == "__main__":
    game = "own_game:Catch-v0"
    run = muzero.train("env=gym", f"env.id={game}", "learner.num_steps=1000", *sys.argv[1:])
    agent, env = run.agent(), muzero.make_env(game, "env.kwargs.render_mode=ansi")
    caught = 0
    for seed in range(10):
        observation, info = env.reset(seed=seed)
        over = False
        while not over:
            move = agent.choose(observation, info)
            observation, reward, over, _, info = env.step(move.action)
        caught += reward > 0
    print(env.render())
    print(f"caught {caught} of 10")
