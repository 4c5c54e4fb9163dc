"""Settings of league self-play."""

from dataclasses import dataclass
from pathlib import Path

from muzero.config.limits import AT_LEAST_1, FRACTION, Range, limited, one_of

_OWN = "run"  # a directory inside the run directory, wherever that is moved to


@dataclass(kw_only=True, slots=True)
class LeagueConfig:
    """League training against past snapshots and the players of other runs (AlphaStar)."""

    folder: str | None = None
    """Directory that the runs of a league share. `run` uses one inside the run directory, for a
    league of the run's own snapshots; null disables the league.
    """
    role: str = one_of("main", "main_exploiter", "league_exploiter", default="main")
    """Role of this run's player: `main` (aims to beat all players), `main_exploiter` (finds
    weaknesses of the main players) or `league_exploiter` (finds weaknesses of all players).
    """
    player: str | None = None
    """Name of the player in the league directory; null uses the role and the seed, such as
    `main_0`.
    """
    matchmaking: str = one_of("alphastar", "squared", default="squared")
    """`alphastar` follows the published pseudocode: league exploiters weight opponents by min(0.5,
    1 - win rate), and recent snapshots that are merely stronger than earlier ones do not count as
    forgotten. `squared`, the rule of `league=past` and of older runs, weights by (1 - win rate)^2
    and counts all snapshots.
    """
    num_opponents: int = limited(4, AT_LEAST_1)
    """Number of opponents that are active at a time. Each is another network in memory, and its
    moves are searched separately.
    """
    exchange_interval: int = limited(100, AT_LEAST_1)
    """Learner steps between synchronizations with the league directory."""
    self_play_fraction: float = limited(0.35, FRACTION)
    """Fraction of a main player's games against itself and the other current main players."""
    verification_fraction: float = limited(0.15, FRACTION)
    """Fraction of a main player's games against snapshots that it has forgotten how to beat, or
    past exploiters. If there are none, it plays itself.
    """
    min_copy_steps: int = limited(1_000, AT_LEAST_1)
    """Minimum number of learner steps between snapshots of the player."""
    max_copy_steps: int = limited(2_000, AT_LEAST_1)
    """Learner steps after which a snapshot is taken regardless of the win rate."""
    copy_win_rate: float = limited(0.7, FRACTION)
    """After `min_copy_steps`, a snapshot is taken once the player has this win rate against every
    opponent.
    """
    decay: float = limited(0.99, Range(0, 1, low_open=True))
    """Factor by which the earlier results of a pair of players decay with each new game."""
    min_games: int = limited(8, AT_LEAST_1)
    """A pair of players counts as even until they have played this many games."""


def league_folder(config: LeagueConfig, run_dir: Path) -> Path | None:
    """Returns the directory of a run's league, or None if it has no league."""
    if config.folder is None:
        return None
    return run_dir / "league" if config.folder == _OWN else Path(config.folder)
