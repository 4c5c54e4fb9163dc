"""Measures how many simulations the graph search of a trained puzzle agent needs.

    python scripts/bench_plans.py RUN env.kwargs.levels=medium.txt --episodes 200

Further arguments are settings of the agent. Episodes have the seeds from 0 on.
"""

import argparse
import json
from typing import Any
from unittest.mock import patch

import numpy as np
import suite.tasks  # noqa: F401  (registers the environments)
from suite.puzzles import play

import muzero
from mcts.graph import Successors
from muzero.planning.model import PackedModel
from muzero.runtime.assembly.devices import configure_torch


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("run")
    parser.add_argument("settings", nargs="*")
    parser.add_argument("--episodes", type=int, default=100)
    parser.add_argument("--blind", action="store_true", help="also search without the value")
    arguments = parser.parse_intermixed_args()
    configure_torch(1)
    agent = muzero.load_agent(arguments.run, overrides=arguments.settings)
    print(json.dumps({"value": True} | play(agent, range(arguments.episodes))), flush=True)
    if not arguments.blind:
        return
    step = PackedModel.step

    def step_without_value(*edges: Any) -> Successors:
        output = step(*edges)
        # A constant above 0 prefers short paths, where errors of rewards would otherwise decide.
        return output._replace(value=np.full_like(output.value, 0.1))

    with patch.object(PackedModel, "step", step_without_value):
        print(json.dumps({"value": False} | play(agent, range(arguments.episodes))))


if __name__ == "__main__":
    main()
