"""Measures a finished run's agent against a solver, an engine or rollouts, in a limited time.

The games follow from the run's seed. The clock decides only how many of them are played.
"""

import logging
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from muzero.config.schema import Config
from muzero.envs.game import GameState, information
from muzero.envs.registry import make_game, why_no_matches
from muzero.evaluation.arena import GameRecord, MatchResult, draw_setups, play_games, short_name
from muzero.evaluation.base import Player
from muzero.evaluation.evaluator import make_opponent
from muzero.evaluation.players import PerfectPlayer, RolloutPlayer
from muzero.evaluation.progress import note_stage, showing_progress
from muzero.evaluation.statistics import wilson_interval
from muzero.evaluation.yardsticks import ROLLOUT_GROWTH, ROLLOUTS, reference_opponents
from muzero.report.history import History
from muzero.report.strength import Result, Strength
from muzero.report.writer import REPORT, write_report
from muzero.runtime.assembly.components import Builder
from muzero.runtime.assembly.seeds import Role, role_number
from muzero.runtime.periodic_evaluation.endless import EndlessGames
from muzero.runtime.periodic_evaluation.evaluator import (
    evaluated_env,
    evaluation_simulations,
    for_evaluation,
    step_limit,
)
from muzero.runtime.players import agent_checkpoint, load_player
from muzero.runtime.signals import GracefulStop, StopRequested, interruptible

logger = logging.getLogger(__name__)

MIN_SECONDS, MAX_SECONDS = 5.0, 600.0
"""With less time than the first, hardly a match would finish."""
GAMES = (10, 20, 40, 80)
"""A match ends at the first of these lengths at which its interval excludes an even score."""
POSITIONS_PER_SECOND = 2_000
"""Enumerating this many takes a small part of a second, which is lost if the game is larger."""
_BRANCH = 2**31 + 4  # of the evaluation seed; nothing else uses it
_MATCHES_PER_RUN = 100  # a match of endless games is given up at this fraction of the run's work


class _OutOfTime(Exception):
    """Discards the running games. Keeping those that have ended would favor short ones."""


class _Timed:
    """A player that checks the time before each move, or before each batch of moves."""

    def __init__(self, player: Player, seconds_left: Callable[[], float], *, batched: bool) -> None:
        self._player = player
        self._seconds_left = seconds_left
        self._batched = batched
        self.num_frames = player.num_frames
        self.seconds = 0.0
        """What its moves have taken."""

    def select(self, states: Sequence[GameState], seeds: Sequence[int]) -> list[int]:
        actions = []
        size = max(len(states), 1) if self._batched else 1
        for start in range(0, len(states), size):
            if (before := self._seconds_left()) <= 0:
                raise _OutOfTime
            actions += self._player.select(
                states[start : start + size], seeds[start : start + size]
            )
            self.seconds += before - self._seconds_left()
        return actions


class StrengthTest:
    """Lets a player meet stronger opponents for as long as it beats them.

    Args:
        strength: Receives each result as soon as it is known.
    """

    def __init__(
        self,
        builder: Builder,
        player: Player,
        strength: Strength,
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        self._config = builder.config
        self._game = make_game(evaluated_env(builder.config))
        self._endless = EndlessGames(builder, step_limit(builder))
        self._player = _Timed(player, self._seconds_left, batched=True)
        self._strength = strength
        self._clock = clock
        self._deadline = 0.0

    def play(self, seconds: float) -> None:
        """Plays the solver or the engine, and rollouts unless it beats that in half of the time."""
        if information(self._game).has_hidden_information:
            self._strength.notes.append("Rollouts would see the game's hidden information.")
            return
        end = self._clock() + seconds
        self._deadline = end - seconds / 2
        levels = []
        with self._noting_failure("The game's engine"):
            levels = reference_opponents(self._game, round(POSITIONS_PER_SECOND * seconds))
        self._climb(levels[:1])

        self._deadline = end
        is_beaten = any(result.is_beaten for result in self._strength.results)
        self._climb(levels[1:] if is_beaten else ROLLOUTS)

    def _seconds_left(self) -> float:
        return self._deadline - self._clock()

    @contextmanager
    def _noting_failure(self, opponent: str) -> Iterator[None]:
        try:
            yield
        except _OutOfTime:
            self._strength.notes.append(f"There was no time to finish the match with {opponent}.")
        except Exception as error:  # engines and copies of the user's game may fail in any way
            reason = str(error).partition("\n")[0].rstrip(".") or type(error).__name__
            self._strength.notes.append(f"{opponent} could not be played: {reason}.")

    def _climb(self, opponents: Sequence[str]) -> None:
        needed = 0.0
        for name in opponents:
            with self._noting_failure(name):
                if self._seconds_left() <= needed:
                    raise _OutOfTime
                needed = ROLLOUT_GROWTH * GAMES[0] * self._match(name)
                if self._strength.results[-1].is_beaten:
                    continue
            return

    def _match(self, name: str) -> float:
        """Adds the result against an opponent. Returns the seconds per game of its rollouts."""
        note_stage(f"against {short_name(name)}")
        evaluation = self._config.evaluation
        timeout = min(evaluation.engine_timeout_seconds, max(self._seconds_left(), MIN_SECONDS))
        opponent = make_opponent(name, self._game, engine_timeout=timeout)
        solution = opponent.solution if isinstance(opponent, PerfectPlayer) else None
        if isinstance(opponent, RolloutPlayer):
            opponent = _Timed(opponent, self._seconds_left, batched=False)

        results = self._strength.results
        place = len(results)
        records: list[GameRecord] = []
        for games in GAMES:
            setups = draw_setups(
                self._game,
                games=games,
                max_opening_moves=evaluation.max_opening_moves,
                seed=role_number(self._config, Role.EVALUATION, _BRANCH),
                only_sound_openings=solution,
            )[len(records) :]
            patience = self._endless.patience(
                self._strength.learner_step,
                games=len(setups),
                simulations=evaluation_simulations(self._config),
                interval=0,
                num_matches=_MATCHES_PER_RUN,
            )
            limit = evaluation.max_episode_steps
            records += play_games(
                self._player, opponent, self._game, setups, max_moves=limit, patience=patience
            )
            results[place:] = [_result(name, records)]
            if not results[place].low <= 0.5 <= results[place].high:
                break
        return opponent.seconds / len(records) if isinstance(opponent, _Timed) else 0.0


def _result(opponent: str, records: list[GameRecord]) -> Result:
    match = MatchResult(records)
    summary, points = match.summary(), match.points()
    counts = {name: summary[name] for name in ("games", "wins", "losses")}
    low, high = wilson_interval(points * counts["games"], counts["games"])
    return Result(opponent=opponent, **counts, points=points, low=low, high=high)


def measure_strength(config: Config, run_dir: Path) -> None:
    """Measures the run's agent and updates the report, if it has trained for long enough.

    The run is complete by now, so a failure is only logged, and a signal keeps the results so far.
    """
    fraction = config.evaluation.strength_fraction
    if fraction == 0 or config.evaluation.games == 0:
        return
    try:
        trained = History.of(run_dir).newest.get("time/elapsed_seconds") or 0.0
        earlier = Strength.of(run_dir)
        since = trained - (earlier.training_seconds if earlier else 0.0)
        if (seconds := min(fraction * since, MAX_SECONDS)) < MIN_SECONDS:
            return
        builder = for_evaluation(Builder.of(config))
        if why_no_matches(config.env, builder.spec) or not builder.algorithm.supports("search"):
            return
        _measure(builder, run_dir, seconds, trained).save(run_dir)
        if (run_dir / REPORT).is_file():
            write_report(run_dir)
    except (OSError, ValueError) as error:
        logger.warning("The agent's absolute strength was not measured: %s", error)


def _measure(builder: Builder, run_dir: Path, seconds: float, trained: float) -> Strength:
    logger.info(
        "measuring absolute strength for up to %.0f s (evaluation.strength_fraction)", seconds
    )
    end = time.monotonic() + seconds
    step = agent_checkpoint(run_dir).step
    strength = Strength(learner_step=step)
    try:
        with GracefulStop(logger.debug), showing_progress("measuring strength"), interruptible():
            StrengthTest(builder, load_player(run_dir), strength).play(end - time.monotonic())
        strength.training_seconds = trained
    except StopRequested:
        strength.notes.append("The measurement was interrupted; resuming the run repeats it.")
    return strength
