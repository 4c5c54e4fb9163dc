"""Trains on a simulator written in NumPy, which steps 1,024 environments with each call.

    python examples/batched_simulator.py [settings of muzero-train]

A point mass must reach the origin and stop there. PyTorch or JAX tensors would work as well.
"""

import sys

import numpy as np
from gymnasium import spaces
from gymnasium.vector import AutoresetMode, VectorEnv

import muzero

THRUSTS = 0.1 * np.array([(0, 0), (1, 0), (-1, 0), (0, 1), (0, -1)], np.float32)


class Docking(VectorEnv):
    """Observations are positions and velocities. Each step costs the distance to the origin."""

    single_observation_space = spaces.Box(-2.0, 2.0, (4,), np.float32)
    single_action_space = spaces.Discrete(len(THRUSTS))
    metadata = {"autoreset_mode": AutoresetMode.SAME_STEP}
    max_episode_steps = 40

    def __init__(self, num_envs: int):  # the trainer passes the number that it needs
        self.num_envs = num_envs
        self.state = np.zeros((num_envs, 4), np.float32)
        self.steps = np.zeros(num_envs, np.int64)

    def reset(self, *, seed=None, options=None):
        super().reset(seed=seed)
        self._restart(np.ones(self.num_envs, bool))
        return self.state, {}

    def step(self, actions):
        position, velocity = self.state[:, :2], self.state[:, 2:]
        velocity[:] = 0.8 * velocity + THRUSTS[actions]
        position[:] = np.clip(position + 0.5 * velocity, -2.0, 2.0)
        self.steps += 1
        distance = np.linalg.norm(position, axis=1)
        terminated = (distance < 0.2) & (np.linalg.norm(velocity, axis=1) < 0.15)
        truncated = self.steps >= self.max_episode_steps
        info = {"final_obs": self.state.copy()}  # values after a truncation come from these
        self._restart(terminated | truncated)
        return self.state, 10.0 * terminated - distance, terminated, truncated, info

    def _restart(self, rows):
        self.state[rows], self.steps[rows] = 0.0, 0
        self.state[rows, :2] = self.np_random.uniform(-1.0, 1.0, (rows.sum(), 2))


if __name__ == "__main__":
    run = muzero.train(
        "selfplay.num_games=1024",
        "replay.samples_per_insert=2",  # data are cheap, so each step is replayed less often
        "learner.num_steps=2000",
        *sys.argv[1:],
        env=Docking,
    )
    agent = muzero.load_agent(run.folder)
    env, num_docked = agent.make_env(), 0  # one environment of the simulator
    for seed in range(20):
        observation, info = env.reset(seed=seed)
        terminated = truncated = False
        while not (terminated or truncated):
            action = agent.choose(observation, info).action
            observation, _, terminated, truncated, info = env.step(action)
        num_docked += terminated
    print(f"docked {num_docked} of 20")
