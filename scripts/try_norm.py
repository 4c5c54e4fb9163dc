"""Measures the effect of batch normalization on an MLP, without search or self-play.

    python scripts/try_norm.py
    python scripts/try_norm.py steps=1000 seeds=0,1

Both networks learn to predict rewards from the same random transitions of `small_games:Key-v0`,
where a reward depends on the overlap of two observation planes. The result is the explained
variance of the rewards on held-out episodes, one value per seed.
The last output line is a JSON object.
"""

import importlib
import json
from typing import NamedTuple

import gymnasium
import numpy as np
import torch
from torch import Tensor
from torch.nn import functional as F

from muzero.network.base import NetworkSpec
from muzero.network.mlp import MLPNetwork
from muzero.network.support import Support

NUM_STORED, NUM_HELD_OUT = 49_000, 20_000
BATCH_SIZE = 256
SUPPORT = Support(2.0, 33, transform=False)


class Moves(NamedTuple):
    """`N` moves: observations `[N, 3, 5, 5]`, actions `[N]` and their rewards `[N]`."""

    observation: Tensor
    action: Tensor
    reward: Tensor


def random_moves(count: int, seed: int) -> Moves:
    """Collects `count` transitions with a random policy."""
    env = gymnasium.make("small_games:Key-v0")
    env.action_space.seed(seed)
    observation, _ = env.reset(seed=seed)
    moves = []
    for _ in range(count):
        action = env.action_space.sample()
        following, reward, terminated, truncated, _ = env.step(action)
        moves.append((observation, action, np.float32(reward)))
        observation = env.reset()[0] if terminated or truncated else following
    return Moves(*(torch.from_numpy(np.array(column)) for column in zip(*moves, strict=True)))


def explained_variance(norm: str, stored: Moves, held_out: Moves, steps: int, seed: int) -> float:
    """Trains the `env=gym` network on `stored` and scores its rewards on `held_out`."""
    torch.manual_seed(seed)
    spec = NetworkSpec(observation_shape=tuple(stored.observation.shape[1:]), num_actions=4)
    network = MLPNetwork(
        spec,
        value_support=SUPPORT,
        reward_support=SUPPORT,
        latent_size=64,
        hidden_sizes=[256],
        norm=norm,
    )

    def logits(moves: Moves) -> Tensor:
        return network.step(network.represent(moves.observation), moves.action)[1]

    optimizer = torch.optim.Adam(network.parameters(), 3e-3)
    for rows in torch.randint(len(stored.action), (steps, BATCH_SIZE)):
        batch = Moves(*(column[rows] for column in stored))
        optimizer.zero_grad()
        F.cross_entropy(logits(batch), SUPPORT.two_hot(batch.reward)).backward()
        optimizer.step()
    network.eval()
    with torch.no_grad():
        error = SUPPORT.decode(logits(held_out)) - held_out.reward
    return float(1.0 - error.square().mean() / held_out.reward.var())


def main() -> None:
    """Trains with each normalization and seed, and prints the results."""
    options = importlib.import_module("trials").options_of(__doc__, steps="3000", seeds="0,1,2,3,4")
    torch.set_num_threads(1)
    stored, held_out = random_moves(NUM_STORED, 0), random_moves(NUM_HELD_OUT, 1)
    result = {}
    for norm in ("none", "batch"):
        result[norm] = [
            round(explained_variance(norm, stored, held_out, int(options["steps"]), int(seed)), 3)
            for seed in options["seeds"].split(",")
        ]
        print(f"network.norm={norm:6}", *result[norm], flush=True)
    print(json.dumps(result))


if __name__ == "__main__":
    main()
