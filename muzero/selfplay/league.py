"""League training (AlphaStar): matchmaking, and when to save a snapshot.

Networks are handled in `opponents`, and files in `league_folder`.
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
"""Below this score against another main player, a main player trains on its snapshots first."""
_HOPELESS = 0.1
"""The same threshold for a main exploiter."""


@dataclass(frozen=True, slots=True)
class Player:
    """A learning player or a snapshot of one."""

    name: str
    role: str
    """One of the values of `LeagueConfig.role`. A snapshot has the role of its origin."""
    origin: str | None = None
    """The learning player that this is a snapshot of; None for a learning player."""


class League:
    """Chooses opponents for one learning player, based on its win rates against them.

    - A **main** player plays itself, other main players, snapshots in proportion to their
      difficulty, and snapshots that it has forgotten how to beat.
    - A **main exploiter** looks for weaknesses of the current main players.
    - A **league exploiter** looks for weaknesses of all snapshots.

    If there is no suitable opponent, the player plays itself.

    Example:
        >>> league = League(Player("main_0", "main"), LeagueConfig(), np.random.default_rng(0))
        >>> league.meet([Player("main_0@1000", "main", "main_0")])
        >>> league.record(league.opponent(), score=1.0)

    Args:
        player: The player to choose opponents for.
    """

    def __init__(self, player: Player, config: LeagueConfig, rng: np.random.Generator) -> None:
        self.player = player
        self.payoff = Payoff(config.decay, config.min_games)
        self._config, self._rng = config, rng
        self._players: dict[str, Player] = {player.name: player}

    def meet(self, others: Iterable[Player]) -> None:
        """Sets the other players, and discards the results against those who have left."""
        known = self._players
        self._players = {player.name: player for player in (self.player, *others)}
        for name, player in self._players.items():
            if name not in known and player.origin is not None:
                self.payoff.inherit(name, player.origin)
        self.payoff.keep(self._players)

    def opponent(self) -> str:
        """Returns the name of the next opponent; the player's own name means self-play."""
        if self.player.role == "main":
            return self._for_main()
        if self.player.role == "main_exploiter":
            return self._for_main_exploiter()
        weighting: Weighting = "capped" if self._config.matchmaking == "alphastar" else "hard"
        return self._by_difficulty(self._snapshots(), weighting) or self._current_main()

    def record(self, opponent: str, score: float) -> None:
        """Records a game against another player: 1 for a win, 0.5 for a draw, 0 for a loss."""
        self.payoff.record(opponent, score)

    def is_copy_due(self, steps: int) -> bool:
        """Returns whether a snapshot is due, `steps` learner steps after the last or the start."""
        config = self._config
        if steps < config.min_copy_steps:
            return False
        rates = self.payoff.rates(self._targets())
        return steps >= config.max_copy_steps or bool(
            len(rates) > 0 and rates.min() > config.copy_win_rate
        )

    def report(self) -> dict[str, float]:
        """Returns the league's size, and the mean and worst score against the player's targets."""
        report = {"league/players": float(len(self._players))}
        if candidates := self._targets():
            rates = self.payoff.rates(candidates)
            report["league/score"] = float(rates.mean())
            report["league/worst_score"] = float(rates.min())
        return report

    def state(self) -> dict[str, Any]:
        """Returns the JSON-serializable state for `restore`."""
        return {
            "players": [[p.name, p.role, p.origin] for p in self._players.values()],
            "payoff": self.payoff.state(),
            "rng": self._rng.bit_generator.state,
        }

    def restore(self, state: dict[str, Any]) -> None:
        """Restores the result of `state`."""
        self._players = {
            name: Player(name, role, origin) for name, role, origin in state["players"]
        }
        self.payoff.restore(state["payoff"])
        self._rng.bit_generator.state = state["rng"]

    def _targets(self) -> list[str]:
        """Returns the players that this one is trained to beat."""
        return self._mains() if self.player.role == "main_exploiter" else self._snapshots()

    def _mains(self) -> list[str]:
        """Returns the current main players, including this one if it is one."""
        return [p.name for p in self._players.values() if p.role == "main" and p.origin is None]

    def _snapshots(self, *, of: str | None = None, role: str | None = None) -> list[str]:
        """Returns the snapshots, optionally only those of one player or role."""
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
        """Returns a main player, or one of its snapshots if it is still too strong."""
        if other == self.player.name or self.payoff.rate(other) > least:
            return other
        return self._by_difficulty(self._snapshots(of=other), "even") or other

    def _forgotten(self, other: str) -> str | None:
        """Returns an exploiter or main snapshot that the player fails to beat, if there is one."""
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
        """Samples by prioritized fictitious self-play (PFSP); None if there is no candidate."""
        if not candidates:
            return None
        chances = match_chances(self.payoff.rates(candidates), weighting)
        return str(self._rng.choice(list(candidates), p=chances))


def _num_forgettable(win_rates: npt.NDArray[np.float64]) -> int:
    """Returns how many snapshots, oldest first, are checked for forgetting.

    Win rates normally fall from older to newer snapshots, down to 0.5 against the newest.
    Forgetting shows as a rise, so the snapshots after the last rise are left out.
    """
    rises = np.flatnonzero(np.diff(win_rates) > 0)
    return int(rises[-1]) + 2 if len(rises) else 0


def match_chances(
    win_rates: npt.NDArray[np.float64], weighting: Weighting
) -> npt.NDArray[np.float64]:
    """Returns PFSP probabilities `[n]` for opponents with the win rates `x` `[n]` against them.

    - `hard` is `(1 - x)^2`, so an opponent that always loses is never chosen.
    - `even` is `x (1 - x)`, which favors opponents of equal strength.
    - `capped` is `min(0.5, 1 - x)`, so all opponents that are not yet beaten count the same.

    The result is uniform if all weights are 0.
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
