"""Matches between two players, with all games played as one batch.

Games come in pairs that share a random opening, with the seats swapped. Openings are not repeated
while unused ones are available. Given the players, a game is fully determined by its `Setup`, so
any game of a match can be replayed on its own.
"""

import json
import logging
import re
from collections.abc import Sequence
from contextlib import ExitStack
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from typing import Any

import numpy as np

from muzero.envs.game import Game, GameState, is_gym_game, is_gym_position
from muzero.envs.open_spiel.games.go_scoring import ends_by_repetition
from muzero.envs.open_spiel.loading import sample_chance
from muzero.envs.open_spiel.returns import returns_of
from muzero.evaluation.base import RESIGN, ExternalPlayer, Player
from muzero.evaluation.exact import TOLERANCE, ExactValues, position_key
from muzero.evaluation.patience import UNLIMITED, Patience
from muzero.evaluation.progress import note_games
from muzero.evaluation.statistics import first_of_each, result_of, tally
from muzero.host.durable import replace_file
from muzero.host.engine_command import PREFIXES, engine_label

logger = logging.getLogger(__name__)

_CHANCE_STREAM, _OPENING_STREAM = 3, 4  # random streams; players.py defines the others
_MAX_TRIES = 200


@dataclass(frozen=True, slots=True, kw_only=True)
class Setup:
    """Everything that determines a game, apart from its players."""

    opening: tuple[int, ...]
    """Actions played before the players take over, including chance outcomes."""
    first_seat: int
    """Seat of the match's first player, 0 or 1."""
    seed: int
    """Seed for the game's chance events and the players' random choices."""


@dataclass(frozen=True, slots=True, kw_only=True)
class GameRecord:
    """A finished game."""

    setup: Setup
    actions: tuple[int, ...]
    """All actions from the initial position, including the opening and chance outcomes."""
    score: float
    """Return of the match's first player minus that of the second; if truncated, so far."""
    cut: bool = False
    """Whether the game was truncated, by a move limit or because it showed no sign of ending."""
    resigned: bool = False
    """Whether the loser resigned after the last action."""
    adjudicated: bool = False
    """Whether removing dead stones changed the result from that of the final position."""
    repeated: bool = False
    """Whether a repeated position ended this game of Go, which was then scored by area."""
    fingerprint: str = ""
    """Identifies a Gymnasium game, whose first action is a seed that may make no difference."""

    @property
    def result(self) -> float | None:
        """The score; None if the game was truncated while neither player was ahead."""
        return result_of(self.score, self.cut)

    @property
    def outcome(self) -> str:
        """`won`, `drawn`, `lost` or `undecided`, for the match's first player."""
        if self.result is None:
            return "undecided"
        return "won" if self.score > 0 else "lost" if self.score < 0 else "drawn"

    def to_json(self) -> dict[str, Any]:
        """Convert the record to JSON types, for `from_json`."""
        fields = asdict(self)
        if not self.fingerprint:
            del fields["fingerprint"]
        return fields

    @classmethod
    def from_json(cls, fields: dict[str, Any]) -> "GameRecord":
        """Parse the output of `to_json`. Raises ValueError if `fields` is invalid."""
        try:
            setup = fields["setup"]
            return cls(
                setup=Setup(
                    opening=tuple(int(action) for action in setup["opening"]),
                    first_seat=int(setup["first_seat"]),
                    seed=int(setup["seed"]),
                ),
                actions=tuple(int(action) for action in fields["actions"]),
                score=float(fields["score"]),
                cut=bool(fields["cut"]),
                resigned=bool(fields.get("resigned", False)),
                adjudicated=bool(fields.get("adjudicated", False)),
                repeated=bool(fields.get("repeated", False)),
                fingerprint=str(fields.get("fingerprint", "")),
            )
        except (KeyError, TypeError) as error:
            raise ValueError(f"invalid game record: {fields!r}") from error


def slug(name: object) -> str:
    """Convert a name to hyphen-separated words for use in a file name."""
    return re.sub(r"[^A-Za-z0-9]+", "-", str(name)).strip("-")


def short_name(opponent: str) -> str:
    """Return an opponent's name without directories, for metrics and file names."""
    return engine_label(opponent) if opponent.startswith(PREFIXES) else Path(opponent).name


def write_records(path: Path, records: Sequence[GameRecord]) -> None:
    """Write games as JSON Lines."""
    save_games(path, "".join(json.dumps(record.to_json()) + "\n" for record in records))


def save_games(path: Path, text: str) -> None:
    """Write a file of games. A write error is only logged, so the match result is not lost.

    The write is atomic, because a partial file would prevent the run's report from being built.
    """
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        replace_file(path, text.encode())
    except OSError as error:
        logger.warning(
            "The games are not kept because %s cannot be written: %s", path, error.strerror
        )


def read_records(path: Path) -> list[GameRecord]:
    """Read games written by `write_records`.

    Raises:
        ValueError: If the file cannot be read or does not contain game records.
    """
    try:
        lines = path.read_text(encoding="utf-8").splitlines()
        return [GameRecord.from_json(json.loads(line)) for line in lines if line.strip()]
    except OSError as error:
        raise ValueError(f"{path} cannot be read: {error.strerror}") from error
    except ValueError as error:
        raise ValueError(f"{path} is no file of games: {error}") from error


@dataclass(frozen=True, slots=True)
class MatchResult:
    """The games of a match, scored from the perspective of its first player."""

    records: list[GameRecord]

    def distinct(self) -> list[GameRecord]:
        """Return the games without duplicates (same moves and same seats)."""
        keys = [(x.setup.first_seat, x.fingerprint or x.actions) for x in self.records]
        return first_of_each(self.records, keys)

    def points(self) -> float:
        """Return the fraction of the points in the distinct games. Undecided games count half."""
        points = [1.0 if x.score > 0 else 0.0 if x.score < 0 else 0.5 for x in self.distinct()]
        return sum(points) / len(points)

    def summary(self) -> dict[str, Any]:
        """Return counts, rates and confidence intervals, overall and per seat, as JSON types.

        A repeated game adds no information, so all statistics cover only the distinct games, whose
        number is `games`. `games_played` and `duplicate_games` account for the rest.
        """
        records = self.distinct()
        return {
            **tally([record.result for record in records]),
            "as_first": tally([r.result for r in records if r.setup.first_seat == 0]),
            "as_second": tally([r.result for r in records if r.setup.first_seat == 1]),
            "games_played": len(self.records),
            "duplicate_games": len(self.records) - len(records),
            "cut_games": sum(record.cut for record in records),
        }


def draw_setups(
    game: Game,
    *,
    games: int,
    max_opening_moves: int,
    seed: int,
    only_sound_openings: ExactValues | None = None,
) -> list[Setup]:
    """Sample openings of 0 to `max_opening_moves` random moves, each played from both seats.

    If `only_sound_openings` is given, openings that are lost for the match's first player are
    excluded: a pair starts from a drawn opening or, in games without draws, from one winning
    opening per seat. If these conditions cannot be met (with 0 opening moves, for example),
    openings are repeated, and as a last resort the initial position is used even if it is lost.

    With an odd number of games, the last one has no counterpart. Increasing `games` never changes
    the earlier setups.
    """
    if not can_replay(game):  # chance then makes the games differ
        max_opening_moves = 0
    taken: set[str] = set()
    setups: list[Setup] = []
    for pair in range((games + 1) // 2):
        rng = np.random.default_rng([seed, pair, _OPENING_STREAM])
        openings = _draw_pair(game, max_opening_moves, rng, taken, only_sound_openings)
        taken.update(position_key(state) for state in openings)
        game_seeds = rng.integers(2**32, size=2)
        setups += [
            Setup(opening=tuple(state.history()), first_seat=seat, seed=int(game_seeds[seat]))
            for seat, state in enumerate(openings)
        ]
    return setups[:games]


def can_replay(game: Game) -> bool:
    """Return whether the actions of a record lead to the same positions again."""
    return not is_gym_game(game) or game.is_reproducible


def _draw_pair(
    game: Game,
    max_moves: int,
    rng: np.random.Generator,
    taken: set[str],
    solution: ExactValues | None,
) -> tuple[GameState, GameState]:
    """Return openings for the first player in seat 0 and in seat 1, the same one if possible."""

    def draw(seats: tuple[int, ...], fresh: bool) -> GameState | None:
        # Each try resets an environment, and without moves there may be only one opening.
        for _ in range(_MAX_TRIES if max_moves or not is_gym_game(game) else 2):
            state = _random_opening(game, int(rng.integers(max_moves + 1)), rng)
            if state.is_terminal() or (fresh and position_key(state) in taken):
                continue
            if solution is None or not any(is_lost(solution, state, seat) for seat in seats):
                return state
        return None

    for fresh in (True, False):
        shared = draw((0, 1), fresh)
        if shared is not None:
            return shared, shared
        as_first, as_second = draw((0,), fresh), draw((1,), fresh)
        if as_first is not None and as_second is not None:
            return as_first, as_second
    initial = _random_opening(game, 0, rng)
    return initial, initial


def is_lost(solution: ExactValues, state: GameState, seat: int) -> bool:
    """Return whether the future return of `seat` is negative under optimal play."""
    value = solution.value(state)
    return (value if seat == state.current_player() else -value) < -TOLERANCE


def _random_opening(game: Game, num_moves: int, rng: np.random.Generator) -> GameState:
    state = game.new_initial_state()
    sample_chance(state, rng)
    for _ in range(num_moves):
        if state.is_terminal():
            break
        state.apply_action(int(rng.choice(state.legal_actions())))
        sample_chance(state, rng)
    return state


def opening_state(game: Game, setup: Setup) -> GameState:
    """Return the position at which the players take over."""
    state = game.new_initial_state()
    for action in setup.opening:
        state.apply_action(action)
    return state


def play_games(
    first: Player,
    second: Player,
    game: Game,
    setups: Sequence[Setup],
    *,
    max_moves: int | None = None,
    patience: Patience = UNLIMITED,
) -> list[GameRecord]:
    """Play the games of `setups` as one batch.

    Games that reach `max_moves` actions, or that `patience` gives up on, are truncated.
    """
    external = [player for player in (first, second) if isinstance(player, ExternalPlayer)]
    states = [opening_state(game, setup) for setup in setups]
    with ExitStack() as running:
        for player in external:
            running.callback(player.close)
        resigned = _play_to_end(first, second, states, setups, max_moves, patience)
        return [
            _resignation(state, setup) if row in resigned else _record(state, setup, external)
            for row, (state, setup) in enumerate(zip(states, setups, strict=True))
        ]


def _play_to_end(
    first: Player,
    second: Player,
    states: Sequence[GameState],
    setups: Sequence[Setup],
    max_moves: int | None,
    patience: Patience,
) -> set[int]:
    """Advance `states` in place. Return the indices of those whose player to move resigned."""
    resigned: set[int] = set()

    def is_live(row: int) -> bool:
        is_cut = max_moves is not None and states[row].move_number() >= max_moves
        return not states[row].is_terminal() and not is_cut and row not in resigned

    while live := list(filter(is_live, range(len(states)))):
        moves = min(states[row].move_number() for row in live)
        ends = [state.move_number() for state in states if state.is_terminal()]
        note_games(len(states) - len(live), len(states), moves)
        if patience.gives_up(len(live), moves, max(ends, default=0)):
            break

        # Alternate between the players, so that after the first round all games are in phase and
        # the batches are full.
        for player, swap in ((first, 0), (second, 1)):
            rows = [
                row
                for row, (state, setup) in enumerate(zip(states, setups, strict=True))
                if is_live(row) and state.current_player() == setup.first_seat ^ swap
            ]
            actions = player.select(
                [states[row] for row in rows], [setups[row].seed for row in rows]
            )
            for row, action in zip(rows, actions, strict=True):
                if action == RESIGN and isinstance(player, ExternalPlayer):
                    resigned.add(row)
                else:
                    _apply(states[row], action, setups[row].seed, player)
    return resigned


def _apply(state: GameState, action: int, seed: int, player: Player) -> None:
    if action not in state.legal_actions():
        raise ValueError(
            f"{type(player).__name__} chose action {action}, which is not legal at:\n{state}"
        )
    state.apply_action(action)
    sample_chance(state, np.random.default_rng([seed, state.move_number(), _CHANCE_STREAM]))


def _resignation(state: GameState, setup: Setup) -> GameRecord:
    game = state.get_game()
    win = game.max_utility() - game.min_utility()
    score = -win if state.current_player() == setup.first_seat else win
    return GameRecord(setup=setup, actions=tuple(state.history()), score=score, resigned=True)


def _record(state: GameState, setup: Setup, judges: Sequence[ExternalPlayer]) -> GameRecord:
    actions = tuple(state.history())
    if not state.is_terminal() and not is_gym_position(state):
        return GameRecord(setup=setup, actions=actions, score=0.0, cut=True)
    returns = returns_of(state)
    score = returns[setup.first_seat] - returns[1 - setup.first_seat]
    if is_gym_position(state):
        is_cut = state.node.is_truncated or not state.is_terminal()
        identity = state.fingerprint()
        return GameRecord(
            setup=setup, actions=actions, score=score, cut=is_cut, fingerprint=identity
        )
    record = GameRecord(
        setup=setup, actions=actions, score=score, repeated=ends_by_repetition(state)
    )

    # If two engines disagree, the final position decides.
    verdicts = {judge.adjudicate(state, setup.seed) for judge in judges} - {None}
    verdict = verdicts.pop() if len(verdicts) == 1 else None
    if verdict is None or verdict == returns[0]:
        return record
    return replace(_with_result(record, verdict), adjudicated=True)


def _with_result(record: GameRecord, result: float) -> GameRecord:
    """Return the record with the score for a result (1, 0 or -1) of player 0."""
    return replace(record, score=2 * result * (-1) ** record.setup.first_seat)
