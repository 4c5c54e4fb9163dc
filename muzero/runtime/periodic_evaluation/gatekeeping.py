"""Gatekeeping: self-play adopts newer weights only if they win a match against the current ones.

AlphaGo Zero (Silver et al., Nature 550, 2017, Methods, "Evaluator") plays 400 games, and the
candidate must win more than 55 %.
"""

from dataclasses import dataclass
from typing import Any, NamedTuple

from muzero.envs.registry import make_game, why_no_matches
from muzero.evaluation.arena import GameRecord, MatchResult, draw_setups, play_games
from muzero.runtime.assembly.components import Builder
from muzero.runtime.assembly.seeds import Role, role_number
from muzero.runtime.match_side import MatchSide
from muzero.runtime.periodic_evaluation.endless import EndlessGames
from muzero.runtime.periodic_evaluation.evaluator import evaluated_env, step_limit

_MAX_ROWS = 256


class Candidate(NamedTuple):
    """Weights from the learner."""

    version: int
    weights: Any
    """Tensors by name, or a handle to them such as an object store reference."""
    dynamics: str | None = None
    """What they search in a match, if the run switches; None is what it searches now."""


class Match(NamedTuple):
    """The two sides of a match."""

    candidate: Candidate
    in_use: Candidate


@dataclass(slots=True)
class Candidates:
    """Tracks the weights in use, the candidate being judged, and the newest queued candidate.

    The first weights are accepted without a match. A candidate that arrives during a match is
    queued, replacing any that was queued before.

    Example:
        >>> candidates.note_steps(1990, 2003)  # the learner crossed a multiple of the interval
        >>> candidates.nominate(newest)
        >>> match = candidates.next_match()  # running until `decide` or `interrupt`
        >>> candidates.decide(is_accepted=True)
    """

    interval: int
    """Learner steps between two candidates."""
    in_use: Candidate | None = None
    """The weights that actors use; None before the first weights."""
    num_accepted: int = 0
    num_rejected: int = 0
    """Matches so far, by outcome."""
    is_due: bool = False
    """Whether a multiple of the interval was crossed and its candidate is not nominated yet."""
    is_playing: bool = False
    """Whether a match is running."""
    _judged: Candidate | None = None
    _waiting: Candidate | None = None

    @property
    def wants_nomination(self) -> bool:
        """Whether the newest published weights should be nominated now."""
        return self.is_due or self.in_use is None

    def note_steps(self, before: int, after: int) -> None:
        """Records that the learner advanced from step `before` to step `after`."""
        if after // self.interval > before // self.interval:
            self.is_due = True

    def nominate(self, newest: Candidate) -> None:
        """Queues the newest published weights, unless they are no newer than all earlier ones."""
        if self.in_use is None:
            self.in_use = newest
            return
        self.is_due = False
        known = self._waiting or self._judged or self.in_use
        if newest.version > known.version:
            self._waiting = newest

    def next_match(self) -> Match | None:
        """Starts the next match, an interrupted one first; None if busy or without a candidate."""
        if self.is_playing or self.in_use is None:
            return None
        if self._judged is None:
            self._judged, self._waiting = self._waiting, None
        if self._judged is None:
            return None
        self.is_playing = True
        return Match(self._judged, self.in_use)

    def decide(self, *, is_accepted: bool) -> None:
        """Records the result of the running match."""
        assert self._judged is not None and self.is_playing
        if is_accepted:
            self.in_use = self._judged
            self.num_accepted += 1
        else:
            self.num_rejected += 1
        self._judged, self.is_playing = None, False

    def interrupt(self) -> None:
        """Records that the match's worker died, so that the match is played again."""
        self.is_playing = False

    def report(self) -> dict[str, float]:
        """Returns the counters, by metric name."""
        if self.in_use is None:
            return {}
        return {
            "gatekeeping/accepted": self.num_accepted,
            "gatekeeping/rejected": self.num_rejected,
            "gatekeeping/version": self.in_use.version,
        }

    def state(self) -> dict[str, Any]:
        """Returns the JSON state for `restore`, without the weights in use.

        Candidates are not saved. If one was still undecided, the resumed run nominates its newest
        weights instead.
        """
        assert self.in_use is not None
        unjudged = self._judged is not None or self._waiting is not None
        return {
            "version": self.in_use.version,
            "accepted": self.num_accepted,
            "rejected": self.num_rejected,
            "is_due": self.is_due or unjudged,
        }

    def restore(self, state: dict[str, Any], weights: Any) -> None:
        """Restores `state`, with `weights` as the weights in use."""
        self.in_use = Candidate(state["version"], weights)
        self.num_accepted, self.num_rejected = state["accepted"], state["rejected"]
        self.is_due = state["is_due"]


class Verdict(NamedTuple):
    """The result of a match."""

    score: float
    """The candidate's fraction of the points in the distinct games. A draw and an undecided game
    each count as half.
    """
    is_accepted: bool
    """Whether the score reached `gatekeeping.threshold`."""
    num_games: int
    """Number of distinct games, at least 1."""
    num_undecided: int = 0
    """Those of them that were truncated while neither side was ahead."""


def described(match: Match, verdict: Verdict) -> str:
    """Formats the result of a match for the log."""
    outcome = "accepted" if verdict.is_accepted else "rejected"
    undecided = verdict.num_undecided
    return (
        f"weights {match.candidate.version} {outcome}: {verdict.score:.1%} of the points of "
        f"{verdict.num_games} games against weights {match.in_use.version}"
        + (f", of which {undecided} were truncated without a result" if undecided else "")
    )


class Gatekeeper:
    """Plays candidates against the weights that self-play uses.

    A match depends only on the run's seed and the candidate's version. Each match has different
    openings, each opening is played once from each side, and neither side uses noise.

    Example:
        >>> verdict = gatekeeper.judge(Match(Candidate(2000, newest), Candidate(1000, in_use)))
        >>> verdict.is_accepted, verdict.score

    Raises:
        ValueError: The game is not a two-player game with discrete actions.
    """

    def __init__(self, builder: Builder) -> None:
        config = builder.config
        self._config, self._run = config.gatekeeping, config
        if reason := why_no_matches(config.env, builder.spec):
            raise ValueError(
                f"gatekeeping and evaluation.elo need matches, which {builder.spec.name} cannot "
                f"play, because {reason}; set gatekeeping.interval=0 and evaluation.elo=false"
            )
        self._game = make_game(evaluated_env(config))
        simulations = self._config.num_simulations
        if simulations is None:
            simulations = config.search.num_simulations
        self._simulations = simulations
        self._endless = EndlessGames(builder, step_limit(builder))
        rows = min(self._config.games, _MAX_ROWS)
        self._sides = [MatchSide(builder, rows, simulations) for _ in range(2)]

    def judge(self, match: Match, branch: int | None = None) -> Verdict:
        """Plays a match. The weights of both sides must be tensors.

        Args:
            branch: Seeds the openings; None uses the candidate's version.
        """
        result = MatchResult(self._play(match, branch))
        games, score = result.distinct(), result.points()
        undecided = sum(game.result is None for game in games)
        return Verdict(score, score >= self._config.threshold, len(games), undecided)

    def _play(self, match: Match, branch: int | None = None) -> list[GameRecord]:
        version = match.candidate.version
        setups = draw_setups(
            self._game,
            games=self._config.games,
            max_opening_moves=self._config.max_opening_moves,
            seed=role_number(self._run, Role.GATEKEEPING, version if branch is None else branch),
        )
        challenger, holder = (
            side.take(each.weights, each.version, each.dynamics)
            for side, each in zip(self._sides, match, strict=True)
        )
        limit = self._run.evaluation.max_episode_steps
        patience = self._endless.patience(
            version,
            games=self._config.games,
            simulations=self._simulations,
            interval=self._config.interval or None,
        )
        return play_games(
            challenger, holder, self._game, setups, max_moves=limit, patience=patience
        )
