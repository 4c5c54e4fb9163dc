"""Trains games with seats without per-game settings, for a budget of CPU time.

    python scripts/bench_seats.py kuhn leduc --minutes 2 --seeds 1 2 3
    python scripts/bench_seats.py nfsp_leduc --minutes 2 --seeds 1

`simple_spread` needs the package mpe2. `nfsp_leduc` is OpenSpiel's PyTorch NFSP, as a baseline.
Further arguments with `=` are passed to the trainer. Results are saved as JSON, and the same
command skips the runs that have one.
"""

import argparse
import json
import logging
import tempfile
import time
from pathlib import Path
from typing import Any

import torch
from trials import cpu_clock, train_to_end

from muzero.metrics import read_rows

GOOFSPIEL = "goofspiel(num_cards=4,imp_info=True,points_order=descending)"
GAMES = {
    "kuhn": ("env=open_spiel", "env.game=kuhn_poker"),
    "leduc": ("env=open_spiel", "env.game=leduc_poker"),
    "goofspiel": ("env=open_spiel", f"env.game='{GOOFSPIEL}'"),
    "kuhn_3": ("env=open_spiel", "env.game=kuhn_poker", "env.parameters.players=3"),
    "hearts": ("env=open_spiel", "env.game=hearts"),
    "simple_spread": ("env=pettingzoo", "env.id=mpe2:simple_spread_v4"),
}
QUIET = ("logger.progress=none", "logger.tensorboard=false", "evaluation.interval=0")


def train(game: str, minutes: float, seed: int, settings: list[str]) -> dict[str, Any]:
    """Returns the final evaluation of one run."""
    with tempfile.TemporaryDirectory() as folder, cpu_clock():
        own = (f"runtime.minutes={minutes}", f"seed={seed}", f"run_dir={folder}/run")
        run = train_to_end(*GAMES[game], *QUIET, *own, *settings)
        rows = read_rows(run.folder / "metrics.jsonl")
    last = {name: value for row in rows for name, value in row.items()}
    shown = ("/env_steps", "nash_conv", "exploitability", "mean_return", "standard_error")
    return {name.partition("/")[2]: value for name, value in last.items() if name.endswith(shown)}


def nfsp_leduc(minutes: float, seed: int) -> dict[str, Any]:
    """Trains NFSP for this much CPU time, and returns the exploitability of its average policy."""
    import numpy as np
    import pyspiel
    from open_spiel.python import policy, rl_environment
    from open_spiel.python.algorithms import exploitability
    from open_spiel.python.pytorch import nfsp

    np.random.seed(seed)
    env = rl_environment.Environment("leduc_poker")
    env.seed(seed)
    size, num_actions = env.observation_spec()["info_state"][0], env.action_spec()["num_actions"]
    # The sizes and exploration of Heinrich and Silver (2016), with OpenSpiel's learning rates.
    options = {"replay_buffer_capacity": 200_000, "epsilon_start": 0.06, "epsilon_end": 0.001}
    agents = [
        nfsp.NFSP(seat, size, num_actions, [64], 2_000_000, 0.1, seed=seed, **options)
        for seat in range(2)
    ]
    end, num_moves = time.process_time() + 60 * minutes, 0
    while time.process_time() < end:
        step = env.reset()
        while not step.last():
            step = env.step([agents[step.observations["current_player"]].step(step).action])
            num_moves += 1
        for agent in agents:
            agent.step(step)
    table = policy.TabularPolicy(pyspiel.load_game("leduc_poker"))
    for index, state in enumerate(table.states):
        seat = state.current_player()
        seen = {
            "current_player": seat,
            "info_state": [state.information_state_tensor()] * 2,
            "legal_actions": [state.legal_actions()] * 2,
        }
        with agents[seat].temp_mode_as(nfsp.MODE.AVERAGE_POLICY):
            step = rl_environment.TimeStep(seen, None, None, None)
            table.action_probability_array[index] = (
                agents[seat].step(step, is_evaluation=True).probs
            )
    value = exploitability.exploitability(table.game, table)
    return {"env_steps": num_moves, "exploitability": value}


def saved_result(
    directory: Path, game: str, minutes: float, seed: int, settings: list[str]
) -> dict[str, float]:
    """Returns the result of a run, after measuring it if there is none."""
    path = directory / "seats" / game / f"{minutes:g}_{seed}.json"
    if not path.is_file():
        is_baseline = game == "nfsp_leduc"
        found = nfsp_leduc(minutes, seed) if is_baseline else train(game, minutes, seed, settings)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(json.dumps(found | {"overrides": settings}))
    saved: dict[str, Any] = json.loads(path.read_text())
    if saved.pop("overrides") != settings:
        raise SystemExit(f"{path} was measured with other overrides; use another --to")
    return saved


def main() -> None:
    """Runs each game with each seed."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("games", nargs="+", help=f"{', '.join(GAMES)} or nfsp_leduc")
    parser.add_argument("--minutes", type=float, default=5.0)
    parser.add_argument("--seeds", type=int, nargs="+", default=[1, 2, 3])
    parser.add_argument("--to", type=Path, default=Path("runs/suite"))
    arguments = parser.parse_args()
    settings = [word for word in arguments.games if "=" in word]
    games = [word for word in arguments.games if "=" not in word]
    if unknown := set(games) - {*GAMES, "nfsp_leduc"}:
        parser.error(f"unknown games: {', '.join(sorted(unknown))}")
    logging.disable(logging.INFO)
    torch.set_num_threads(1)
    for game in games:
        for seed in arguments.seeds:
            result = saved_result(arguments.to, game, arguments.minutes, seed, settings)
            figures = ", ".join(f"{name} {value:.4g}" for name, value in result.items())
            print(f"{game}, {arguments.minutes:g} minutes, seed {seed}: {figures}", flush=True)


if __name__ == "__main__":
    main()
