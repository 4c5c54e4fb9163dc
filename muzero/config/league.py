"""Settings of league self-play."""

from dataclasses import dataclass
from pathlib import Path

from muzero.config.limits import AT_LEAST_1, FRACTION, Range, limited, one_of

_OWN = "run"  # stands for a folder inside the run's, wherever that is moved to


@dataclass(kw_only=True, slots=True)
class LeagueConfig:
    """Self-play against other players too: copies of the past, and the players of other runs (AlphaStar)."""

    folder: str | None = None
    """Folder that the runs of a league share; `run` is one inside the run's own, for a league of its past alone; null plays against itself only."""
    role: str = one_of("main", "main_exploiter", "league_exploiter", default="main")
    """What this run's player is for: `main` (to be strong against all), `main_exploiter` (finds the weaknesses of the main players) or `league_exploiter` (those of all players)."""
    player: str | None = None
    """The player's name in the folder; null takes role and seed, such as `main_0`."""
    matchmaking: str = one_of("alphastar", "squared", default="squared")
    """`alphastar` follows the published pseudocode: league exploiters weight opponents by min(0.5, 1 - win rate), and recent snapshots that are merely stronger than earlier ones do not count as forgotten. `squared`, the rule of `league=past` and of older runs, weights by (1 - win rate)^2 and counts all snapshots."""
    num_opponents: int = limited(4, AT_LEAST_1)
    """Other players that are met at the same time; each is another network in memory, and their moves are searched apart."""
    exchange_interval: int = limited(100, AT_LEAST_1)
    """Learner steps after which the run looks at the folder again and puts its own news there."""
    self_play_fraction: float = limited(0.35, FRACTION)
    """Share of a main player's games against itself and the other main players of the day."""
    verification_fraction: float = limited(0.15, FRACTION)
    """Share of a main player's games against past players that it has forgotten how to beat, or past exploiters; against itself where there are none."""
    min_copy_steps: int = limited(1_000, AT_LEAST_1)
    """Learner steps between two copies of the player, at least."""
    max_copy_steps: int = limited(2_000, AT_LEAST_1)
    """Learner steps after which a copy is kept whatever the player has won."""
    copy_win_rate: float = limited(0.7, FRACTION)
    """A player that scores so much against each of its opponents is copied from `min_copy_steps` on."""
    decay: float = limited(0.99, Range(0, 1, low_open=True))
    """Weight that earlier games of two players keep with each new one."""
    min_games: int = limited(8, AT_LEAST_1)
    """Games of two players until which their score counts as even."""


def league_folder(config: LeagueConfig, run_dir: Path) -> Path | None:
    """Where the players of a run's league are; None without a league."""
    if config.folder is None:
        return None
    return run_dir / "league" if config.folder == _OWN else Path(config.folder)
