"""League self-play (AlphaStar): whom a learning player plays, and when a copy of it is kept.

Nothing here knows a network or a file: see `opponents` and `league_folder`.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Any, Literal

import numpy as np
import numpy.typing as npt

from muzero.config.league import LeagueConfig
from muzero.selfplay.payoff import Payoff

Weighting = Literal["hard", "capped", "even"]

_TOO_STRONG = 0.3
"""A main player that scores less against another main learns from that one's past first."""
_HOPELESS = 0.1
"""And so does a main exploiter."""


@dataclass(frozen=True, slots=True)
class Player:
    """Somebody who plays in the league."""

    name: str
    role: str
    """See `LeagueConfig.role`; of a copy, what it was copied from."""
    origin: str | None = None
    """The learning player that this is a copy of; None for a learning player."""


class League:
    """Chooses opponents for one learning player, from who is there and how hard they are for it.

    - A **main** player plays itself and the other mains, past players by how hard they are, and those it has forgotten how to
      beat.
    - A **main exploiter** looks for the weaknesses of the main players of the day.
    - A **league exploiter** looks for those of all past players.

    Where there is nobody of the kind that is looked for, a player plays itself.

    Example:
        >>> league = League(Player("main_0", "main"), LeagueConfig(), np.random.default_rng(0))
        >>> league.meet([Player("main_0@1000", "main", "main_0")])
        >>> league.record(league.opponent(), score=1.0)

    Args:
        player: Whom opponents are chosen for.
    """

    def __init__(self, player: Player, config: LeagueConfig, rng: np.random.Generator) -> None:
        self.player = player
        self.payoff = Payoff(config.decay, config.min_games)
        self._config, self._rng = config, rng
        self._players: dict[str, Player] = {player.name: player}

    def meet(self, others: Iterable[Player]) -> None:
        """Take note of who is there besides the player by now; who is not any more is forgotten."""
        known = self._players
        self._players = {player.name: player for player in (self.player, *others)}
        for name, player in self._players.items():
            if name not in known and player.origin is not None:
                self.payoff.inherit(name, player.origin)
        self.payoff.keep(self._players)

    def opponent(self) -> str:
        """Name of whom the player is to play next; its own for a game against itself."""
        if self.player.role == "main":
            return self._for_main()
        if self.player.role == "main_exploiter":
            return self._for_main_exploiter()
        weighting: Weighting = "capped" if self._config.matchmaking == "alphastar" else "hard"
        return self._by_difficulty(self._snapshots(), weighting) or self._current_main()

    def record(self, opponent: str, score: float) -> None:
        """Take down a game against somebody else: 1 for the player's win, 0.5 for a draw, 0 for its loss."""
        self.payoff.record(opponent, score)

    def is_copy_due(self, steps: int) -> bool:
        """Whether a copy is to be kept, `steps` learner steps after the last one, or after the player's beginning."""
        config = self._config
        if steps < config.min_copy_steps:
            return False
        rates = self.payoff.rates(self._targets())
        return steps >= config.max_copy_steps or bool(
            len(rates) > 0 and rates.min() > config.copy_win_rate
        )

    def report(self) -> dict[str, float]:
        """How many there are, and the player's points per game against those that it is there to beat, mean and worst."""
        report = {"league/players": float(len(self._players))}
        if candidates := self._targets():
            rates = self.payoff.rates(candidates)
            report["league/score"] = float(rates.mean())
            report["league/worst_score"] = float(rates.min())
        return report

    def state(self) -> dict[str, Any]:
        """JSON that `restore` continues from."""
        return {
            "players": [[p.name, p.role, p.origin] for p in self._players.values()],
            "payoff": self.payoff.state(),
            "rng": self._rng.bit_generator.state,
        }

    def restore(self, state: dict[str, Any]) -> None:
        """Continue from `state`."""
        self._players = {
            name: Player(name, role, origin) for name, role, origin in state["players"]
        }
        self.payoff.restore(state["payoff"])
        self._rng.bit_generator.state = state["rng"]

    def _targets(self) -> list[str]:
        """Whom the player is there to beat."""
        return self._mains() if self.player.role == "main_exploiter" else self._snapshots()

    def _mains(self) -> list[str]:
        """The main players of the day, the player itself if it is one."""
        return [p.name for p in self._players.values() if p.role == "main" and p.origin is None]

    def _snapshots(self, *, of: str | None = None, role: str | None = None) -> list[str]:
        """Past players."""
        return [
            player.name
            for player in self._players.values()
            if player.origin is not None
            and (of is None or player.origin == of)
            and (role is None or player.role == role)
        ]

    def _current_main(self) -> str:
        return str(self._rng.choice(self._mains() or [self.player.name]))

    def _for_main(self) -> str:
        config, own, draw = self._config, self.player.name, self._rng.random()
        if draw >= config.self_play_fraction + config.verification_fraction:
            return self._by_difficulty(self._snapshots(), "hard") or own
        other = self._current_main()
        if draw < config.verification_fraction:
            return self._forgotten(other) or own
        return self._within_reach(other, _TOO_STRONG)

    def _for_main_exploiter(self) -> str:
        return self._within_reach(self._current_main(), _HOPELESS)

    def _within_reach(self, other: str, least: float) -> str:
        """A main player, or one of its past selves if it is too strong yet."""
        if other == self.player.name or self.payoff.rate(other) > least:
            return other
        return self._by_difficulty(self._snapshots(of=other), "even") or other

    def _forgotten(self, other: str) -> str | None:
        """A past exploiter that beats the player, or a past main that it no longer beats."""
        snapshots = self._snapshots(of=other)
        if self._config.matchmaking == "alphastar":
            snapshots = snapshots[: _num_forgettable(self.payoff.rates(snapshots))]
        for candidates, wanted in (
            (self._snapshots(role="main_exploiter"), _TOO_STRONG),
            (snapshots, self._config.copy_win_rate),
        ):
            rates = self.payoff.rates(candidates)
            if len(rates) > 0 and rates.min() < wanted:
                return self._by_difficulty(candidates, "hard")
        return None

    def _by_difficulty(self, candidates: Sequence[str], weighting: Weighting) -> str | None:
        """Prioritised fictitious self-play; None if there is nobody."""
        if not candidates:
            return None
        chances = match_chances(self.payoff.rates(candidates), weighting)
        return str(self._rng.choice(list(candidates), p=chances))


def _num_forgettable(win_rates: npt.NDArray[np.float64]) -> int:
    """Returns how many snapshots, oldest first, are checked for forgetting.

    Win rates normally fall from older to newer snapshots, down to 0.5 against the newest. Forgetting
    shows as a rise, so the snapshots after the last rise are left out.
    """
    rises = np.flatnonzero(np.diff(win_rates) > 0)
    return int(rises[-1]) + 2 if len(rises) else 0


def match_chances(
    win_rates: npt.NDArray[np.float64], weighting: Weighting
) -> npt.NDArray[np.float64]:
    """`[n]` chances to meet each opponent (prioritised fictitious self-play), from `[n]` win rates against them.

    `hard` is `(1 - x)^2`: who always loses is never met. `even` is `x (1 - x)`: those of one's own strength.
    `capped` is `min(0.5, 1 - x)`: all opponents that are not beaten yet count the same. Uniform where all are 0.
    """
    loss_rates = 1.0 - win_rates
    weights = {
        "hard": loss_rates**2,
        "capped": np.minimum(0.5, loss_rates),
        "even": win_rates * loss_rates,
    }[weighting]
    total = weights.sum()
    if total <= 0.0:
        return np.full(len(win_rates), 1.0 / len(win_rates))
    chances: npt.NDArray[np.float64] = weights / total
    return chances
