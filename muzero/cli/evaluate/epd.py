"""`muzero-evaluate run=... positions=...` for chess."""

import json
from pathlib import Path
from typing import Any

from torch import Tensor

from muzero.config.environments import EnvConfig, OpenSpielConfig
from muzero.envs.open_spiel.games.chess_moves import is_chess
from muzero.envs.open_spiel.loading import load_game
from muzero.evaluation.epd import BATCH_SIZE, grade, read_epd
from muzero.evaluation.progress import print_progress, showing_progress
from muzero.runtime.assembly.components import Builder
from muzero.runtime.players import agent_player


def plays_chess(env: EnvConfig) -> bool:
    """Returns whether a run's environment is standard chess."""
    return isinstance(env, OpenSpielConfig) and is_chess(load_game(env))


def evaluate_at_epd(
    builder: Builder, weights: dict[str, Tensor], version: int, files: list[Path], simulations: int
) -> None:
    """Prints the solved positions of each file without and with search. The last line is JSON."""
    assert isinstance(builder.config.env, OpenSpielConfig)
    game = load_game(builder.config.env)
    by_file = {str(path): read_epd(path, game) for path in files}
    agents = {"network": builder.agent(BATCH_SIZE, 0)}
    if simulations:
        agents["search"] = builder.agent(BATCH_SIZE, simulations)
    for agent in agents.values():
        agent.model.load(weights, version)

    reports: dict[str, dict[str, Any]] = {}
    for name, problems in by_file.items():
        by_chance = sum(len(each.solutions) / each.num_legal for each in problems)
        print(f"{name}: {len(problems)} positions, of which random moves solve {by_chance:.1f}")
        reports[name] = {"positions": len(problems), "solved_at_random": by_chance}
        for who, agent in agents.items():
            with showing_progress(f"grading the {who}", print_progress):
                result = grade(agent_player(builder, agent), problems, game)
            print(f"  {who}: {result['solved']} solved ({result['solved'] / len(problems):.1%})")
            reports[name][who] = result
    print(json.dumps({"files": reports, "simulations": simulations}))
