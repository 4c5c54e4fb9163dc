"""Settings of recorded data."""

from dataclasses import dataclass, field

from muzero.config.limits import AT_LEAST_0, AT_LEAST_1, limited, one_of


@dataclass(kw_only=True, slots=True)
class DataConfig:
    """[Recorded data](recorded_data.md) that fill the replay buffer before training starts."""

    paths: list[str] = field(default_factory=list)
    """SGF and PGN files, move lists, Minari datasets (directory or local id), run directories,
    and directories or wildcard patterns of these.
    """
    offline: bool = False
    """Learn only from the recorded data, without self-play (MuZero Unplugged). Evaluation still
    plays. If false, the data seed the replay buffer and self-play adds to them.
    """
    pretrain_steps: int = limited(0, AT_LEAST_0)
    """Learner steps on the recorded data before self-play starts. They count towards
    `learner.num_steps`.
    """
    max_steps: int | None = limited(None, AT_LEAST_1)
    """Stop reading after the episode that reaches this many recorded steps. null reads as many as
    fit in memory.
    """
    skip_invalid: bool = False
    """Skip invalid records and count them by cause, instead of stopping at the first one."""
    clip_actions: bool = False
    """Clip a Minari dataset's continuous actions to the action space, instead of rejecting them.
    This is correct if the environment clips actions itself.
    """
    notation: str = one_of("auto", "names", "ids", default="auto")
    """What the numbers in a move list or PGN mean: `names` of moves (Connect Four columns from 1),
    or OpenSpiel's action `ids` (from 0). `auto` rejects a line that could be either.
    """
    komi_tolerance: float = limited(0.0, AT_LEAST_0)
    """Accept Go records whose komi differs from the run's by at most this many points. Results with
    a score are corrected for the difference, and the log counts those that change.
    """
