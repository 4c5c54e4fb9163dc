"""Benchmarks the untuned trainer on two-player games, as `bench_suite.py games` does.

    python scripts/suite_games.py games unseen_games --minutes 10 --seeds 1 2
    python scripts/suite_games.py Pentago --dynamics rules --opponents rollout:100 rollout:1000

The trainer gets no setting except the game, the time and whether its search uses the rules. Each
run uses one core. Its last weights play at least `--games` distinct games from both seats against
each opponent, with 64 simulations, and against the first one also without search. A draw is worth
half a point. Results are saved as JSON, and the same command skips the runs that have one.
"""

import argparse
import json
import shutil
import time
from itertools import product
from pathlib import Path
from typing import Any

GROUPS = {
    "games": {
        "Y": "y(board_size=7)",
        "Breakthrough": "breakthrough(rows=6,columns=6)",
        "Pentago": "pentago",
        "Clobber": "clobber",
        "UltimateTicTacToe": "ultimate_tic_tac_toe",
        "Mancala": "mancala",
        "Pig": "pig",
    },
    # No setting may be chosen on these.
    "unseen_games": {
        "Havannah": "havannah(board_size=4)",
        "Amazons": "amazons(board_size=6)",
        "Oware": "oware",
    },
}
GAMES = {name: game for group in GROUPS.values() for name, game in group.items()}
NUM_SIMULATIONS = 64
MAX_OPENING_MOVES, MAX_ROUNDS = 4, 20


def points(run_dir: Path, opponent: str, num_simulations: int, num_games: int) -> dict[str, float]:
    """Returns the run's fraction of the points over the distinct games, and their number."""
    from muzero.config.store import load_config
    from muzero.envs.open_spiel.loading import load_game
    from muzero.evaluation.arena import MatchResult, draw_setups, play_games
    from muzero.evaluation.evaluator import make_opponent
    from muzero.runtime.assembly.components import Builder
    from muzero.runtime.players import agent_player, load_agent

    config: Any = load_config(run_dir)
    game, match = load_game(config.env), MatchResult([])
    player = agent_player(Builder.of(config), load_agent(run_dir, num_simulations=num_simulations))
    for seed in range(MAX_ROUNDS):
        if (missing := num_games - len(match.distinct())) <= 0:
            break
        setups = draw_setups(
            game, games=missing + missing % 2, max_opening_moves=MAX_OPENING_MOVES, seed=seed
        )
        match.records.extend(play_games(player, make_opponent(opponent, game), game, setups))
    summary = match.summary()
    return {"points": summary["win_rate"] + summary["draw_rate"] / 2, "games": summary["games"]}


def measure(run_dir: Path, settings: list[str], options: argparse.Namespace) -> dict[str, Any]:
    """Trains one agent and plays its matches."""
    from trials import cpu_clock, train_to_end

    from muzero.host.literal import quote

    shutil.rmtree(run_dir, ignore_errors=True)
    start = time.process_time()
    own = ("runtime.overlap=false", "evaluation=none", f"run_dir={quote(str(run_dir))}")
    with cpu_clock():
        run = train_to_end(*settings, *own)
    seconds, first = time.process_time() - start, options.opponents[0]
    matches = {name: (name, NUM_SIMULATIONS) for name in options.opponents}
    matches[f"{first} without search"] = first, 0
    return {
        "seconds": seconds,
        "learner_steps": int(run.metrics["learner_step"][-1]),
        "matches": {name: points(run_dir, *each, options.games) for name, each in matches.items()},
    }


def result(name: str, dynamics: str, seed: int, options: argparse.Namespace) -> dict[str, Any]:
    """Returns the saved result of a run, after measuring it if there is none."""
    path = options.to / "games" / name / f"{dynamics}_{seed}.json"
    settings = [
        *("env=open_spiel", f"env.game='{GAMES[name]}'", f"runtime.minutes={options.minutes}"),
        *(f"search.dynamics={dynamics}", f"seed={seed}", *options.set),
    ]
    asked = {"settings": settings, "opponents": options.opponents, "games": options.games}
    if not path.is_file():
        found = measure(path.with_suffix(""), settings, options)
        path.write_text(json.dumps(found | {"asked": asked}))
    saved: dict[str, Any] = json.loads(path.read_text())
    if saved["asked"] != asked:
        raise SystemExit(f"{path} was measured with other options; use another --to")
    return saved


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("tasks", nargs="+", choices=[*GROUPS, *GAMES], help="games or groups")
    kinds = ["learned", "rules"]
    parser.add_argument("--dynamics", nargs="+", choices=kinds, default=kinds)
    parser.add_argument("--minutes", type=float, default=10.0)
    parser.add_argument("--seeds", nargs="+", type=int, default=[1, 2])
    parser.add_argument("--opponents", nargs="+", default=["rollout:100", "rollout:1000"])
    parser.add_argument("--games", type=int, default=100, help="distinct games of each match")
    parser.add_argument("--set", nargs="+", default=[], help="overrides for the trainer")
    parser.add_argument("--to", type=Path, default=Path("runs/suite"))
    options = parser.parse_args()
    if options.games < 2:
        parser.error("--games must be at least 2")
    names = dict.fromkeys(name for task in options.tasks for name in GROUPS.get(task, [task]))
    lines = []
    for name, dynamics, seed in product(names, options.dynamics, options.seeds):
        found = result(name, dynamics, seed, options)
        matches = "; ".join(
            f"{opponent} {match['points']:.0%} of {match['games']} games"
            for opponent, match in found["matches"].items()
        )
        lines.append(
            f"{name}, {dynamics}, seed {seed} ({found['seconds']:.0f} s, "
            f"{found['learner_steps']:,} steps): {matches}"
        )
    print(*lines, sep="\n")  # at the end, after the output of the runs


if __name__ == "__main__":
    main()
