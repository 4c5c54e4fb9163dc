"""Compare searches in bfloat16 with searches in float32, and time both.

    python scripts/check_bfloat16.py --run runs/connect_four/2026-01-31_12-00-00
    python scripts/check_bfloat16.py experiment=tictactoe --roots 512

`--run` uses the settings and the newest checkpoint of a run. Without it the network is untrained,
which says little. The positions come from self-play, and the searches have no noise, so only the
precision differs. `Calibration` defines the reported fields, and the log names the instructions
used for bfloat16. The last line of the output is a JSON object.

Shapes: `B` positions, `A` actions, `*O` observation shape.
"""

import argparse
import json
import logging
import time
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

import numpy as np
import numpy.typing as npt
import torch

from mcts import Search, SearchOutput, SearchSettings, run
from mcts.base import BoolArray, Selection
from muzero.config.compose import compose
from muzero.config.schema import Config
from muzero.config.store import load_config
from muzero.inference.local import LocalModel
from muzero.runtime.assembly.components import Builder
from muzero.runtime.assembly.devices import configure_torch
from muzero.runtime.assembly.searches import search_settings
from muzero.runtime.players import acting_weights, open_checkpoint
from muzero.selfplay import SelfPlay


@dataclass(frozen=True, slots=True)
class Calibration:
    """Agreement between two searches of the same roots."""

    roots: int
    """Number of positions compared: those with more than one legal action."""
    same_most_visited: float
    """Fraction of roots with the same most visited action. Ties go to the lower action."""
    same_choice: float
    """Fraction of roots with the same `best_action`."""
    visit_variation: float
    """Mean total variation distance between visit distributions: 0 identical, 1 disjoint."""
    policy_variation: float
    """Mean total variation distance between policy targets.

    With Gumbel search this is more informative than visits, which follow a fixed schedule.
    """
    value_difference: float
    """Mean absolute difference between the root values."""

    def as_dict(self) -> dict[str, float]:
        """Return the fields as a dictionary."""
        return asdict(self)


def compare_outputs(first: SearchOutput, second: SearchOutput, legal: BoolArray) -> Calibration:
    """Compare two searches of `B` roots with legal action mask `[B, A]`.

    Raises:
        ValueError: If no root has more than one legal action.
    """
    has_choice = legal.sum(axis=1) > 1
    count = int(has_choice.sum())
    if count == 0:
        raise ValueError("none of the positions has more than one legal action: nothing to compare")
    outputs = (first, second)
    visits = [output.visits[has_choice] for output in outputs]
    fractions = [each / each.sum(axis=1, keepdims=True) for each in visits]
    policies = [output.policy[has_choice] for output in outputs]
    choices = [output.best_action[has_choice] for output in outputs]
    values = [output.value[has_choice] for output in outputs]
    return Calibration(
        roots=count,
        same_most_visited=float((visits[0].argmax(axis=1) == visits[1].argmax(axis=1)).mean()),
        same_choice=float((choices[0] == choices[1]).mean()),
        visit_variation=_variation(*fractions),
        policy_variation=_variation(*policies),
        value_difference=float(np.abs(values[0] - values[1]).mean()),
    )


def _variation(first: npt.NDArray[np.floating], second: npt.NDArray[np.floating]) -> float:
    """Return the mean total variation distance between two batches of distributions."""
    return float(0.5 * np.abs(first - second).sum(axis=1).mean())


def calibrate(
    exact: LocalModel,
    rough: LocalModel,
    settings: SearchSettings,
    observation: npt.NDArray[Any],
    legal: BoolArray,
) -> Calibration:
    """Search positions `[B, *O]` with both models, without noise, and compare the results.

    Both models need a batch size of at least `B`.
    """
    num_rows, num_actions = legal.shape
    first, second = (
        run(
            Search(settings, batch_size=num_rows, num_actions=num_actions),
            model,
            model.roots(observation),
            legal,
        )
        for model in (exact, rough)
    )
    return compare_outputs(first, second, legal)


def collect_positions(
    builder: Builder, weights: dict[str, torch.Tensor] | None, num_roots: int
) -> tuple[np.ndarray, np.ndarray]:
    """Return the observations and legal actions of `num_roots` positions from self-play."""
    selfplay = builder.selfplay()
    if not isinstance(selfplay, SelfPlay):
        raise ValueError("a game with seats has no search whose precision could be checked")
    if weights is not None:
        selfplay.model.load(weights, 0)
    observations, legal, count = [], [], 0
    while count < num_roots:
        selfplay.play(learner_step=builder.config.learner.num_steps)
        observations.append(selfplay.observation.copy())
        legal.append(selfplay.legal.copy())
        count += len(legal[-1])
    return np.concatenate(observations)[:num_roots], np.concatenate(legal)[:num_roots]


def step_seconds(model: LocalModel, observation: np.ndarray, repeats: int = 30) -> float:
    """Return the shortest time of one recurrent step from all roots."""
    model.roots(observation)
    rows = np.arange(len(observation), dtype=np.int32)
    edges = Selection(rows, rows * 0, rows * 0, rows * 0 + 1)
    seconds = []
    for _ in range(repeats):
        start = time.perf_counter()
        model.recurrent(edges)
        seconds.append(time.perf_counter() - start)
    return min(seconds)


def main() -> None:
    """Parse the command line, run the comparison and print the results."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("overrides", nargs="*", help="settings, as for muzero-train")
    parser.add_argument("--run", type=Path, help="run directory with weights and settings")
    parser.add_argument("--roots", type=int, default=1024, help="positions to compare")
    arguments = parser.parse_args()
    logging.basicConfig(format="%(message)s")
    logging.getLogger("muzero.inference").setLevel(logging.INFO)
    configure_torch(1)
    weights: dict[str, torch.Tensor] | None = None
    version = 0
    config: Config
    if arguments.run is None:
        config = compose(["runtime.device=cpu", *arguments.overrides])
    else:
        if arguments.overrides:
            parser.error("--run uses the run's saved settings; remove the overrides")
        config = load_config(arguments.run)
        config.runtime.device = "cpu"
        weights, version = acting_weights(open_checkpoint(arguments.run))
    config.search.pipelined = False
    builder = Builder.of(config)
    observation, legal = collect_positions(builder, weights, arguments.roots)
    settings = search_settings(
        config.search,
        config.selfplay.num_simulations,
        num_chance_codes=config.network.num_chance_codes,
    )
    models = {}
    for name, bfloat16 in (("float32", False), ("bfloat16", True)):
        models[name] = model = LocalModel(
            builder.network(),
            batch_size=len(legal),
            num_nodes=settings.num_simulations + 1,
            discount=config.targets.gamma,
            bfloat16=bfloat16,
        )
        if weights is not None:
            model.load(weights, version)
    calibration = calibrate(models["float32"], models["bfloat16"], settings, observation, legal)
    seconds = {name: step_seconds(model, observation) for name, model in models.items()}
    result: dict[str, Any] = {
        "environment": builder.spec.name,
        "learner_step": version,
        "simulations": settings.num_simulations,
        **calibration.as_dict(),
        "evaluations_per_second": {
            name: round(len(legal) / each) for name, each in seconds.items()
        },
        "speedup": round(seconds["float32"] / seconds["bfloat16"], 2),
    }
    for name, value in result.items():
        print(f"{name:>24}: {value}")
    print(json.dumps(result))


if __name__ == "__main__":
    main()
