"""Names and counts every way in which a record is changed or skipped while it is read."""

from collections import Counter, defaultdict
from collections.abc import Iterable
from dataclasses import dataclass
from enum import Enum

NUM_EXAMPLES = 3
"""Skipped records that are quoted for each cause."""


class Change(Enum):
    """A difference between a record and the episode that is learned from it."""

    KOMI_UNITS = "the komi was converted to points from stones or hundredths, as in KM[375] for 7.5"
    KOMI_IMPLIED = "KM[0] in an even game from Fox was read as 7.5 (Chinese rules) or 6.5"
    KOMI_DIFFERS = "played with a different komi, which data.komi_tolerance accepts"
    KOMI_RESULT = (
        "the run's komi gives a different result than the recorded one; lower "
        "data.komi_tolerance to exclude such games"
    )
    RESULT_OVERRULED = "the recorded result contradicts the moves, which decide instead"
    SCORED_BY_AREA = (
        "no result is recorded, so the run's rules score the game with all stones alive; add "
        "results if dead stones remain"
    )
    RESUMED = "play resumed after two passes, so those passes were removed"
    PASS_INSERTED = "a pass was inserted before a move out of turn"
    ENDED_EARLY = (
        "the moves after a repeated position or env.parameters.max_game_length were dropped; any "
        "recorded result still counts"
    )
    DRAWN_EARLY = (
        "play continued after a threefold repetition or fifty moves, which count as a draw"
    )
    AFTER_RESIGNATION = "the moves after a resignation were dropped"
    BEFORE_CHANCE = "the last move was dropped, because its chance outcome is not recorded"
    VARIATIONS = "only the main line was read, without its variations"
    CLIPPED = "actions outside the action space were clipped (data.clip_actions)"
    START_DROPPED = "the first stored positions lack the history for env.num_stacked_frames"
    END_MISSING = "the end is not stored, so the episode is truncated at its last stored position"
    POLICY_REPLACED = (
        "the played actions replace the search policies, which have another number of samples"
    )


class Cause(Enum):
    """Why a record is not used."""

    DAMAGED = "damaged, or against the rules"
    OTHER_GAME = "another game, board size or start position"
    KOMI = "another komi"
    SETTING = "unreadable with the run's settings"
    ACTION_RANGE = "actions outside the action space"
    MISSING_INFO = "recorded without the infos that the run needs"
    FRAGMENT = "too little of the episode is stored"
    UNPLAYED = "abandoned before the first move"

    @property
    def suits_skipping(self) -> bool:
        """Whether skipping is a remedy. Otherwise the records are sound, and need a setting."""
        return self in (Cause.DAMAGED, Cause.OTHER_GAME, Cause.KOMI)


class RecordError(ValueError):
    """A record that is invalid for a cause other than damage."""

    def __init__(self, cause: Cause, reason: str) -> None:
        super().__init__(reason)
        self.cause = cause


@dataclass(frozen=True, slots=True)
class InvalidRecord:
    """A record that cannot be used. The records after it may still be valid."""

    where: str
    """The file and the position in it."""
    reason: str
    """What is wrong, and the setting that fixes it if there is one."""
    cause: Cause = Cause.DAMAGED

    @classmethod
    def from_error(cls, where: str, error: ValueError) -> "InvalidRecord":
        """Takes the cause from the `RecordError` that `error` is, or was raised from."""
        origin: BaseException | None = error
        while origin is not None and not isinstance(origin, RecordError):
            origin = origin.__cause__
        return cls(where, str(error), Cause.DAMAGED if origin is None else origin.cause)

    def __str__(self) -> str:
        return f"{self.where}: {self.reason}"


class Tally:
    """The records of one pass over the data."""

    def __init__(self) -> None:
        self.num_used = 0
        self.changed: Counter[Change] = Counter()
        self.skipped: Counter[Cause] = Counter()
        self._first_changed: dict[Change, str] = {}
        self._examples: dict[Cause, list[InvalidRecord]] = defaultdict(list)

    def use(self, where: str, changes: Iterable[Change]) -> None:
        """Counts a record that became an episode."""
        self.num_used += 1
        for change in changes:
            self.changed[change] += 1
            self._first_changed.setdefault(change, where)

    def skip(self, record: InvalidRecord) -> None:
        """Counts a record that is not used."""
        self.skipped[record.cause] += 1
        if self.skipped[record.cause] <= NUM_EXAMPLES:
            self._examples[record.cause].append(record)

    def lines(self) -> list[str]:
        """Returns the counts as indented lines for the log; none if all records are unchanged."""
        lines = [
            f"  changed {self.changed[change]:,} episode(s): {change.value} (first: "
            f"{self._first_changed[change]})"
            for change in Change
            if change in self.changed
        ]
        for cause, count in self.skipped.most_common():
            lines.append(f"  skipped {count:,} invalid record(s): {cause.value}")
            lines += [f"    {record}" for record in self._examples[cause]]
        return lines
