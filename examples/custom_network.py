"""A transformer that learns to plan delivery tours: `python custom_network.py [setting ...]`.

The observation is a padded set of stops. The network keeps one token per stop in its latent
state, so its policy and dynamics do not depend on the order of the stops.
"""

import sys

import gymnasium
import numpy as np
import torch
from gymnasium import spaces
from torch import nn

import muzero
from muzero.network import MuZeroNetwork, zero_init

MAX_STOPS, NUM_FEATURES = 8, 7


class Tour(gymnasium.Env):
    """Visit 5 to 8 random stops and return to the depot; the reward is minus the distance.

    The observation has a row per stop: 1, then the offset and the distance from the vehicle and
    from the depot. Rows of visited stops and of padding are zero.
    """

    observation_space = spaces.Box(-1, 1, (MAX_STOPS, NUM_FEATURES), np.float32)
    action_space = spaces.Discrete(MAX_STOPS)

    def reset(self, *, seed=None, options=None):
        super().reset(seed=seed)
        points = self.np_random.uniform(0, 0.7, (MAX_STOPS + 1, 2))
        self.depot, self.position, self.stops = points[0], points[0], points[1:]
        self.open = np.arange(MAX_STOPS) < self.np_random.integers(5, MAX_STOPS + 1)
        return self.observe()

    def step(self, action):
        distance = np.linalg.norm(self.stops[action] - self.position)
        self.position, self.open[action] = self.stops[action], False
        done = not self.open.any()
        if done:
            distance += np.linalg.norm(self.depot - self.position)
        observation, info = self.observe()
        return observation, -float(distance), done, False, info

    def observe(self):
        columns = [np.ones(MAX_STOPS)]
        for offset in (self.stops - self.position, self.stops - self.depot):
            columns += [offset, np.linalg.norm(offset, axis=1)]
        rows = np.column_stack(columns) * self.open[:, None]
        return rows.astype(np.float32), {"action_mask": self.open.copy()}


class SetTransformer(MuZeroNetwork):
    """The latent state is `[stops, 1 + width]`: whether each stop is open, and its token."""

    def __init__(self, spec, *, value_support, reward_support, width=32, depth=1):
        super().__init__()
        self.latent_shape = (MAX_STOPS, 1 + width)

        def block():
            return nn.TransformerEncoderLayer(width, 2, 2 * width, dropout=0.0, batch_first=True)

        def mlp(num_inputs, output):
            return nn.Sequential(nn.Linear(num_inputs, width), nn.ReLU(), output)

        self.embed = mlp(NUM_FEATURES, nn.Linear(width, width))
        self.encoder = nn.ModuleList(block() for _ in range(depth))
        self.move = mlp(2 * width, nn.Linear(width, width))
        self.norm = nn.LayerNorm(width)
        self.policy_head = mlp(width, zero_init(nn.Linear(width, 1)))
        self.value_head = mlp(width, zero_init(nn.Linear(width, value_support.size)))
        self.reward_head = mlp(width + 1, zero_init(nn.Linear(width, reward_support.size)))

    def represent(self, observation):
        rows = observation.reshape(
            -1, MAX_STOPS, NUM_FEATURES
        )  # it arrives as [B, 1, stops, features]
        rows = self.scaled(rows, self.norm.weight.dtype)
        is_open, tokens = rows[..., :1], self.embed(3 * rows)
        padding = is_open[..., 0] < 0.5
        padding = padding & ~padding.all(1, keepdim=True)  # attention needs at least one key
        for block in self.encoder:
            tokens = block(tokens, src_key_padding_mask=padding)
        return torch.cat([is_open, tokens], -1)

    def step(self, latent, action):
        is_open, tokens = latent[..., :1], latent[..., 1:]
        chosen = nn.functional.one_hot(action, MAX_STOPS).unsqueeze(-1) * is_open
        visited, is_open = (chosen * tokens).sum(1), is_open - chosen
        reward = self.reward_head(torch.cat([visited, is_open.amax(1)], -1))
        pairs = torch.cat([tokens, visited.unsqueeze(1).expand_as(tokens)], -1)
        return torch.cat([is_open, self.norm(tokens + self.move(pairs))], -1), reward, None

    def predict(self, latent):
        is_open, tokens = latent[..., :1], latent[..., 1:]
        # The search masks illegal actions at the root only; this discourages them below it.
        policy = self.policy_head(tokens) - 20 * (1 - is_open)
        return policy.squeeze(-1), self.value_head((is_open * tokens).mean(1))


def nearest_stop(observation, info):
    """The greedy baseline."""
    return int(np.where(info["action_mask"], observation[:, 3], np.inf).argmin())


def tour_lengths(policy, num_tours):
    """Returns the lengths of a policy's tours on fixed instances."""
    env, lengths = Tour(), np.zeros(num_tours)
    for index in range(num_tours):
        (observation, info), done = env.reset(seed=1_000_000 + index), False
        while not done:
            observation, reward, done, _, info = env.step(policy(observation, info))
            lengths[index] -= reward
    return lengths


SETTINGS = (
    "env.stochastic=false",
    "env.reward_scale=1",
    "network.support_transform=false",
    "network.value_support_max=4",
    "network.value_support_size=41",
    "network.reward_support_max=2",
    "network.reward_support_size=41",
    "targets.discount=1",
    "targets.td_steps=8",
    "search.num_simulations=12",
    "selfplay.num_games=128",
    "replay.capacity=20000",
    "replay.samples_per_insert=2",
    "learner.batch_size=128",
    "learner.num_unroll_steps=2",
    "learner.num_steps=1200",
    "evaluation.games=0",
    "evaluation.noise=0",
    "runtime.overlap=false",
)

gymnasium.register("Tour-v0", Tour)


def main(*settings, num_tours=200):
    """Trains an agent and compares it with the greedy baseline."""
    run = muzero.train(
        "env.id=custom_network:Tour-v0", *SETTINGS, *settings, network=SetTransformer
    )
    agent = run.agent()
    learned = tour_lengths(lambda *position: agent.choose(*position).action, num_tours)
    greedy = tour_lengths(nearest_stop, num_tours)
    error = (learned - greedy).std(ddof=1) / num_tours**0.5
    print(
        f"mean tour length: agent {learned.mean():.3f}, nearest stop {greedy.mean():.3f} "
        f"(standard error of the difference {error:.3f})"
    )


if __name__ == "__main__":
    main(*sys.argv[1:])
