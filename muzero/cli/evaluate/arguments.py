"""Arguments of `muzero-evaluate`, in a module of their own so that `--help` loads no PyTorch."""

from dataclasses import dataclass, field
from typing import Any

from muzero.cli.command import REQUIRED


@dataclass(kw_only=True, slots=True)
class EvaluateArguments:
    """Evaluate a run's agent in matches or episodes. `muzero-evaluate ladder` rates checkpoints."""

    run: str = REQUIRED
    """Run directory, `latest`, or `builtin:connect_four` (an agent included in the package)."""
    checkpoint: str = "auto"
    """`newest`, `best` (by the evaluations during training), or `auto`: the newest, unless the
    best outplayed it at the end of training. The best is evaluated on different games.
    """
    step: int | None = None
    """Learner step of the checkpoint; null uses `checkpoint`."""
    seeds: list[int] | None = None
    """Evaluation seeds that training does not use, such as [1,2,3]. Shows each result and their
    mean, min and max. null uses training's seed (with `checkpoint=best`: [1]).
    """
    opponent: str | None = None
    """`random`, `rollout:<simulations>`, `alphabeta:<depth>`, `perfect`, `gnubg[:<plies>]`, a GTP
    engine (`"gtp:gnugo --mode gtp"`), a chess engine (`uci:stockfish`), or another run (a
    directory, or `builtin:connect_four`); null uses the run's opponents, or else `random`.
    """
    games: int | None = None
    """Games per opponent, or episodes; null uses the run's `evaluation.games`, or 20 if it is 0."""
    simulations: int | None = None
    """Simulations per move; null uses the run's setting, and 0 plays without search. A run that is
    the opponent keeps its own.
    """
    exhaustive: bool | None = None
    """For small games, evaluate all positions and all replies; null uses the run's setting."""
    positions: Any = None
    """A file of positions, or a list [a.txt,b.txt], at which to grade the agent instead of playing
    games: EPD for chess, and exact scores or `builtin` for connect four (extra `solver`).
    """
    video: str | None = None
    """File ending in .gif or .webp. Plays one episode and saves it as an animation that shows the
    search's value and action (Atari and Gymnasium).
    """
    processes: int | None = None
    """`positions` of connect four: number of search processes; null uses one per core."""
    baselines: bool = False
    """Also evaluate the trained network without search, and the same search with an untrained
    network, to separate their contributions.
    """
    threads: int = 1
    """CPU threads of torch."""


@dataclass(kw_only=True, slots=True)
class LadderArguments:
    """Rate a run's checkpoints and fixed players by playing them against each other."""

    run: str = REQUIRED
    """Run directory. `evaluation/elo.csv` and, with the extra `plots`, `evaluation/elo.png` are
    written there.
    """
    checkpoints: int = 8
    """Number of checkpoints to rate, spread evenly over the steps
    (`runtime.checkpoint_keep_interval` keeps checkpoints from all of training).
    """
    players: list[str] = field(default_factory=lambda: ["random", "rollout:100"])
    """Fixed players: `random`, `rollout:<simulations>`, `alphabeta:<depth>`, `perfect`,
    `gnubg[:<plies>]`, `gtp:<command>`, `uci:<command>`, or other runs (directories, or
    `builtin:connect_four`).
    """
    anchor: str = "random"
    """The player rated 0: one of `players`, or a checkpoint such as `"step 2000"`."""
    games: int = 40
    """Games per pairing, with sides swapped. Each checkpoint plays the next two, and each fixed
    player plays three checkpoints.
    """
    simulations: int | None = None
    """Simulations per move of the checkpoints; null uses the run's setting, and 0 plays without
    search.
    """
    threads: int = 1
    """CPU threads of torch."""


@dataclass(kw_only=True, slots=True)
class AtariArguments:
    """Score Atari runs: raw, human-normalised and aggregated over games, with 95 % intervals."""

    runs: list[str] = REQUIRED
    """Run directories. Several runs of one game count as its seeds."""
    checkpoint: str = "newest"
    """`newest`, or `best`: the checkpoint with the best evaluation during training. Published
    results use the newest.
    """
    games: int = 100
    """Complete games that each run plays."""
    simulations: int | None = None
    """Simulations per move; null uses the run's setting, and 0 plays without search."""
    to: str = "runs/atari"
    """Directory for `scores.json`, which caches the runs already scored, and for `profiles.png`
    (extra `plots`).
    """
    resamples: int = 10_000
    """Number of bootstrap resamples."""
    threads: int = 1
    """CPU threads of torch."""
