"""Trains twelve small environments with the latent model's defaults and prints their scores.

    python scripts/try_small_games.py                    # all, 5 minutes each
    python scripts/try_small_games.py Key-v0 minutes=2   # one of them, for 2 minutes

Each run is `muzero-train env=gym algorithm=latent env.id=... runtime.minutes=5`, followed by an
evaluation over 200 episodes. The last output line is a JSON object.
"""

import importlib
import json
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple

EPISODES = 200


class Game(NamedTuple):
    """An environment and the score at which it counts as solved."""

    id: str
    kind: str
    solved: float
    """Mean score, or fraction of the points against random moves."""
    settings: tuple[str, ...] = ()


GAMES = (
    Game("small_games:Lamp-v0", "one move", 0.95),
    Game("small_games:Pennies-v0", "rewards of 0.001", 0.00095),
    Game("small_games:Market-v0", "rewards of thousands, chance", 45_000),
    Game("small_games:Corridor-v0", "one reward, at the end", 0.95),
    Game("small_games:Key-v0", "two goals, step costs", 1.2),
    Game("small_games:Three-v0", "two players", 0.95, ("env.num_players=2",)),
    Game("FrozenLake-v1", "slippery, one reward", 0.7),
    Game("Taxi-v4", "penalties for wrong moves", 7.0),
    Game("Blackjack-v1", "cards, bad odds", -0.15),
    Game("CartPole-v1", "long, survival rewards", 475),
    Game("Acrobot-v1", "step costs, rare goal", -100),
    Game("MountainCar-v0", "a goal that random moves never reach", -130),
)


def train(game: Game, minutes: float, folder: Path) -> dict[str, object]:
    """Trains one environment and returns its results."""
    trials = importlib.import_module("trials")
    run_dir = folder / game.id.replace(":", "_")
    length = (f"runtime.minutes={minutes}", f"run_dir={run_dir}")
    trained = trials.run_command(
        "muzero-train", "env=gym", "algorithm=latent", f"env.id={game.id}", *game.settings, *length
    )
    played = trials.run_command("muzero-evaluate", f"run={run_dir}", f"games={EPISODES}")
    score = played["mean"] if "mean" in played else played["win_rate"] + played["draw_rate"] / 2
    return {
        "game": game.id,
        "score": score,
        "solved": score >= game.solved,
        "steps": trained["learner_step"],
    }


def main() -> None:
    """Prints the table."""
    options = dict(a.split("=", 1) for a in sys.argv[1:] if "=" in a)
    minutes = float(options.pop("minutes", 5))
    names = [a for a in sys.argv[1:] if "=" not in a]
    games = [g for g in GAMES if not names or g.id.split(":")[-1] in names]
    if options or len(games) < max(1, len(names)):
        raise SystemExit(
            f"usage: {Path(__file__).name} [GAME ...] [minutes=5]; "
            f"games: {[g.id.split(':')[-1] for g in GAMES]}"
        )
    rows = []
    with tempfile.TemporaryDirectory() as folder:
        for game in games:
            rows.append(train(game, minutes, Path(folder)))
            row = rows[-1]
            print(
                f"{game.id:26} {game.kind:38} {row['score']:10.4g} (solved: {game.solved:g}) "
                f"{'yes' if row['solved'] else 'NO':4} {row['steps']:,} steps",
                flush=True,
            )
    print(
        json.dumps(
            {"minutes": minutes, "solved": sum(bool(r["solved"]) for r in rows), "games": rows}
        )
    )


if __name__ == "__main__":
    main()
