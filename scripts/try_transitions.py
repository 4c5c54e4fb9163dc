"""Compares dynamics networks by how well they learn afterstates with supervision.

    python scripts/try_transitions.py
    python scripts/try_transitions.py --games 2048 --seconds 30

Each network trains for the same CPU time on random games. `latent` is the usual MLP with a linear
decoder of its afterstate, and `frames` is the transition network of the game's recipe. The score is
the fraction of held-out afterstates in which no entry is off by more than 0.3.
"""

import argparse
import json
import time
from collections.abc import Callable
from math import prod

import numpy as np
import torch
from torch import Tensor, nn
from torch.nn import functional as F

from muzero.config.compose import compose
from muzero.envs.registry import make_env
from muzero.frozen.networks.frame_model import FrameModel
from muzero.network.chance import StochasticNetwork
from muzero.runtime.assembly.components import Builder
from muzero.runtime.assembly.devices import configure_torch

NUM_GAMES, NUM_MOVES, NUM_HELD_OUT, BATCH_SIZE, LEARNING_RATE = 256, 400, 4_096, 128, 4e-3
Predictor = Callable[[Tensor, Tensor], Tensor]


def random_moves(builder: Builder) -> list[Tensor]:
    """Returns the frames, actions and afterstates of random games."""
    env, rng, steps = make_env(builder.config.env, NUM_GAMES), np.random.default_rng(0), []
    now = env.reset(0)
    for _ in range(NUM_MOVES):
        frame, action = now.frame, (rng.random(now.legal.shape, np.float32) * now.legal).argmax(1)
        now = env.step(action)
        assert now.info is not None
        steps.append((frame, action, now.info.reshape(frame.shape).astype(frame.dtype)))
    return [torch.from_numpy(np.concatenate(part)) for part in zip(*steps, strict=True)]


def latent_model(game: str) -> tuple[nn.Module, Predictor]:
    """Returns Stochastic MuZero's representation and afterstate dynamics, with a decoder."""
    network = Builder.of(compose([f"env={game}", "network=mlp_residual"])).network()
    assert isinstance(network, StochasticNetwork)
    decoder = nn.Linear(network.latent_shape[0], prod(network.spec.observation_shape))

    def predict(frame: Tensor, action: Tensor) -> Tensor:
        decoded: Tensor = decoder(network.afterstate(network.represent(frame), action))
        return decoded.view(frame.shape)

    return nn.ModuleList([network, decoder]), predict


def accuracy(module: nn.Module, predict: Predictor, data: list[Tensor], seconds: float) -> float:
    """Trains for `seconds` of CPU time, and returns the fraction of correct afterstates."""
    frames, actions, afterstates = data
    is_binary = frames.dtype == torch.bool
    loss = F.binary_cross_entropy_with_logits if is_binary else F.mse_loss
    optimizer = torch.optim.Adam(module.parameters(), LEARNING_RATE, fused=True)
    start = time.process_time()
    while (progress := (time.process_time() - start) / seconds) < 1.0:
        rows = torch.randint(len(frames) - NUM_HELD_OUT, (BATCH_SIZE,))
        prediction = predict(frames[rows].float(), actions[rows])
        optimizer.param_groups[0]["lr"] = LEARNING_RATE * min(1.0, 3.0 * (1.0 - progress))
        optimizer.zero_grad()
        loss(prediction, afterstates[rows].float(), reduction="sum").backward()
        optimizer.step()
    module.eval()
    with torch.no_grad():
        prediction = predict(frames[-NUM_HELD_OUT:].float(), actions[-NUM_HELD_OUT:])
    error = (prediction > 0.0 if is_binary else prediction).float() - afterstates[
        -NUM_HELD_OUT:
    ].float()
    return float((error.flatten(1).abs().amax(1) < 0.3).float().mean())


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    games = ["2048", "backgammon"]
    parser.add_argument("--games", nargs="+", choices=games, default=games)
    parser.add_argument("--seconds", type=float, default=10.0, help="CPU time per network")
    options = parser.parse_args()
    configure_torch(1)
    torch.manual_seed(0)
    results = {}
    for game in options.games:
        builder = Builder.of(compose([f"experiment={game}", "runtime.device=cpu"]))
        data, frames = random_moves(builder), builder.network()
        assert isinstance(frames, FrameModel)
        models = {"latent": latent_model(game), "frames": (frames, frames.moved_frame)}
        results[game] = {
            name: accuracy(*model, data, options.seconds) for name, model in models.items()
        }
        print(game, *(f"{name} {score:.1%}" for name, score in results[game].items()), flush=True)
    print(json.dumps(results))


if __name__ == "__main__":
    main()
