"""Compares the motion that an agent of sprites predicts with constant velocity.

    python scripts/check_motion.py runs/breakout/RUN

The agent plays new games without a search. The model follows their actions from every position,
and the errors are mean distances in pixels, over the moving sprites that stay tracked.
"""

import argparse
from contextlib import closing
from typing import NamedTuple

import numpy as np
import torch
from torch import Tensor

import muzero
from muzero.config.store import load_config
from muzero.envs.registry import make_env
from muzero.layouts.sprites import table
from muzero.layouts.sprites.network import SpriteNetwork
from muzero.layouts.sprites.table import split_frames
from muzero.layouts.sprites.transition import in_earlier_order
from muzero.runtime.assembly.components import Builder
from muzero.runtime.players import acting_weights, open_checkpoint
from muzero.storage.runs import run_folder

NUM_GAMES = 4
HORIZONS = (1, 3, 6)


class Played(NamedTuple):
    """`T` steps of `B` games."""

    frame: Tensor
    """`[T, B, S]` before each action."""
    action: Tensor
    continues: Tensor


def play(run: str, num_steps: int) -> Played:
    """Plays with the run's policy."""
    agent = muzero.load_agent(run, num_simulations=0, device="cpu")
    assert agent.env_config is not None
    steps = []
    with closing(make_env(agent.env_config, NUM_GAMES)) as env:
        before = env.reset(1_000)
        for _ in range(num_steps):
            action = agent.act(before.frame, before.legal, episodes=range(NUM_GAMES))
            after = env.step(action)
            steps.append((before.frame, action, ~(after.terminated | after.truncated)))
            before = after
    return Played(*(torch.tensor(np.stack(each)) for each in zip(*steps, strict=True)))


@torch.no_grad()
def errors(network: SpriteNetwork, played: Played, horizon: int) -> dict[str, tuple[float, float]]:
    """Returns the errors of the model and of constant velocity, for the avatar and the others."""
    count = len(played.frame) - horizon
    steps = [Played(*(x[k : k + count].flatten(0, 1) for x in played)) for k in range(horizon + 1)]
    state = steps[0].frame
    for step in steps[:-1]:
        state = network.transition.outcome(
            network.transition(state, None, step.action.long())
        ).state

    real = split_frames(steps[-1].frame).rows
    for step in reversed(steps[:-1]):
        real = in_earlier_order(real) * step.continues[:, None, None]
        real[..., table.SOURCE] = split_frames(step.frame).rows[..., table.SOURCE]
    first = split_frames(steps[0].frame).rows
    counts = real[..., table.VISIBLE] * first[..., table.VISIBLE] * first[..., table.ACTIVE]

    def mean(position: Tensor, rows: slice) -> float:
        distance = (position - real[..., :2]).norm(dim=2)
        return float((distance * counts)[:, rows].sum() / counts[:, rows].sum())

    predicted = split_frames(state).rows[..., :2]
    constant = first[..., :2] + horizon * first[..., table.VX : table.VY + 1]
    groups = {"avatar": slice(1), "others": slice(1, None)}
    return {name: (mean(predicted, rows), mean(constant, rows)) for name, rows in groups.items()}


def main() -> None:
    """Prints the errors of each run."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("runs", nargs="+")
    parser.add_argument("--steps", type=int, default=500, help="per game")
    arguments = parser.parse_args()
    for run in arguments.runs:
        builder = Builder.of(load_config(run_folder(run)))
        network = builder.network()
        if not isinstance(network, SpriteNetwork):
            parser.error(f"{run} predicts no motion; train on sprites with network.latent_steps=0")
        weights, _ = acting_weights(open_checkpoint(run_folder(run)), builder)
        network.load_state_dict(weights)
        played = play(run, arguments.steps)
        print(f"{builder.spec.name}: the model's error, and that of constant velocity")
        for horizon in HORIZONS:
            found = errors(network, played, horizon).items()
            print(f"  {horizon} ahead:", *(f"{x} {a:.1f} ({b:.1f})" for x, (a, b) in found))


if __name__ == "__main__":
    main()
