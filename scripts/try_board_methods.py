"""Ablates the methods for Go and Othello in short self-play runs of equal CPU time.

    python scripts/try_board_methods.py game=othello
    python scripts/try_board_methods.py game=go dynamics=learned seconds=300 variants=no_features

A reference agent is trained with input planes, ownership targets and the spatial policy head. Each
variant changes one thing, trains for as long on one thread, and plays a match against the
reference. Scores are the variant's percentage of the points. The last line is JSON.
"""

import importlib
import json
import time
from dataclasses import dataclass
from typing import Any

import numpy as np
import torch
from torch import Tensor, nn

from muzero.config.compose import compose
from muzero.config.environments import OpenSpielConfig
from muzero.envs.open_spiel.batched import load_game
from muzero.evaluation.arena import MatchResult, draw_setups, play_games
from muzero.evaluation.players import AgentPlayer
from muzero.network.base import MuZeroNetwork
from muzero.network.layers import ResidualBlock, zero_init
from muzero.runtime.assembly.components import Builder
from muzero.runtime.assembly.devices import configure_torch
from muzero.runtime.players import agent_player

REFERENCE = """
    env.encoding=features env.num_stacked_frames=1 env.ownership=true network.spatial_policy=true
    network.num_channels=16 network.head_channels=4 network.head_hidden_size=32
    search.num_simulations=4 search.normalization=bounds search.value_scale=0.2
    selfplay.num_games=64 selfplay.opening_fraction=0.6 selfplay.max_opening_moves=16
    selfplay.weights_interval=10 targets=outcome targets.td_steps=98 targets.td_lambda=0.97
    replay.capacity=40000 replay.min_size=1500 replay.samples_per_insert=1.5
    learner.batch_size=128 learner.learning_rate=4e-3 learner.schedule=constant
    learner.warmup_steps=30 learner.average_decay=0.95 learner.value_loss_weight=1
"""
GAMES = {
    "othello": "env=othello",
    "go": "env=go env.parameters.board_size=7 env.parameters.komi=9",
}
DYNAMICS = {
    "rules": "search.dynamics=rules learner.num_unroll_steps=1 network.num_dynamics_blocks=0",
    "learned": "learner.num_unroll_steps=3",
}
VARIANTS = {
    "no_features": "env.encoding=tensor",
    "no_ownership": "env.ownership=false",
    "no_spatial_policy": "network.spatial_policy=false",
    "none_of_them": "env.encoding=tensor env.ownership=false network.spatial_policy=false",
    "global_pooling": "",
    "2_simulations": "search.num_simulations=2",
    "16_simulations": "search.num_simulations=16",
    "replay_ratio_4": "replay.samples_per_insert=4",
    "32_channels": "network.num_channels=32",
}
MATCH_SIMULATIONS = 8


class PoolingBlock(nn.Module):
    """A residual block that adds a function of its channels' means and maxima, as in KataGo.

    Compiled inference does not support it, so the whole network runs as PyTorch modules.
    """

    def __init__(self, block: ResidualBlock) -> None:
        super().__init__()
        self.first, self.second = block.first, block.second
        channels = block.first.conv.out_channels
        self.bias = zero_init(nn.Linear(2 * channels, channels))

    def forward(self, x: Tensor) -> Tensor:
        """Applies the block to `[B, C, H, W]`."""
        hidden = self.first.activated(x)
        peak = nn.functional.max_pool2d(hidden, hidden.shape[2:]).flatten(1)
        bias = self.bias(torch.cat((hidden.mean((2, 3)), peak), 1))
        return self.second.activated(hidden + bias[..., None, None], skip=x)


class PoolingBuilder(Builder):
    """Builds networks whose towers end with a `PoolingBlock`."""

    def network(self) -> MuZeroNetwork:
        """Returns the initial network."""
        network: Any = super().network()
        for tower in (network.representation[1], network.dynamics_blocks):
            if len(tower) > 0:
                tower[-1] = PoolingBlock(tower[-1])
        return network


@dataclass(frozen=True)
class Trained:
    """The result of one run."""

    builder: Builder
    weights: dict[str, Tensor]
    num_moves: int

    def player(self, num_simulations: int) -> AgentPlayer:
        """Returns the agent as a player of matches."""
        agent = self.builder.agent(128, num_simulations)
        agent.model.load(self.weights, 1)
        return agent_player(self.builder, agent)


def make_builder(game: str, dynamics: str, variant: str, extra: str) -> Builder:
    """Returns the builder of a variant, or of the reference for any other name."""
    words = f"{GAMES[game]} {REFERENCE} {DYNAMICS[dynamics]} {VARIANTS.get(variant, '')} {extra}"
    settings = {word.partition("=")[0]: word for word in words.split()}
    if game == "go" and settings["env.encoding"].endswith("tensor"):
        del settings["env.num_stacked_frames"]  # one tensor does not show a ko
    kind = PoolingBuilder if variant == "global_pooling" else Builder
    return kind.of(compose(list(settings.values())))


def train(builder: Builder, seconds: float) -> Trained:
    """Alternates self-play and learning, as `runtime.overlap=false` does, for this CPU time."""
    learner, replay, selfplay = builder.learner(), builder.replay(), builder.selfplay()
    augment, config = builder.augmenter(), builder.config
    assert augment is not None
    end = np.inf
    while time.process_time() < end:
        step = learner.num_steps_done
        if replay.limiter.can_sample(config.learner.batch_size):
            learner.step(augment(replay.sample(config.learner.batch_size)))
            if step == 0:  # every kernel has now been loaded or compiled
                end = time.process_time() + seconds
            continue
        if step - selfplay.model.version >= config.selfplay.weights_interval:
            selfplay.model.load(learner.acting_weights(), step)
        for segment in selfplay.play(step):
            replay.add(segment)
    return Trained(builder, learner.acting_weights(), selfplay.totals.env_steps)


def match(first: Trained, second: Trained, games: int) -> dict[str, float]:
    """Returns the first agent's percentage of the points, with a 95 % margin of error."""
    env = first.builder.config.env
    assert isinstance(env, OpenSpielConfig)
    game = load_game(env)
    setups = draw_setups(game, games=games, max_opening_moves=6, seed=0)
    players = (trained.player(MATCH_SIMULATIONS) for trained in (first, second))
    records = MatchResult(play_games(next(players), next(players), game, setups)).distinct()
    points = 50.0 * (np.sign([record.score for record in records]) + 1.0)
    margin = 1.96 * points.std() / np.sqrt(len(points))
    return {"score": float(points.mean()), "margin": float(margin), "games": len(points)}


def main() -> None:
    """Prints each variant's score against the reference."""
    options = importlib.import_module("trials").options_of(
        __doc__,
        game="othello",
        dynamics="rules",
        variants=",".join(VARIANTS),
        seconds="40",
        games="200",
        seed="0",
    )
    game, dynamics, variants = options["game"], options["dynamics"], options["variants"].split(",")
    for names, known in (([game], GAMES), ([dynamics], DYNAMICS), (variants, VARIANTS)):
        if unknown := [name for name in names if name not in known]:
            raise SystemExit(f"unknown: {', '.join(unknown)}; choose from {', '.join(known)}")
    configure_torch(1)

    def run(variant: str) -> Trained:
        builder = make_builder(game, dynamics, variant, f"seed={options['seed']}")
        return train(builder, float(options["seconds"]))

    reference, results = run("reference"), {}
    print(f"{'reference':18} {reference.num_moves:9,} moves", flush=True)
    for variant in variants:
        trained = run(variant)
        results[variant] = found = match(trained, reference, int(options["games"]))
        print(
            f"{variant:18} {trained.num_moves:9,} moves  {found['score']:3.0f} +- "
            f"{found['margin']:.0f} % of {found['games']} distinct games",
            flush=True,
        )
    print(json.dumps({"options": options, "results": results}))


if __name__ == "__main__":
    main()
