"""The other side of the board in a league: who sits there in each game, and the searches for its moves.

Letters: `B` games, `n` of them searched.
"""

from collections.abc import Callable, Mapping
from typing import Any

import numpy as np
import numpy.typing as npt
from torch import Tensor

from muzero.config.league import LeagueConfig
from muzero.inference.pair import ModelPair
from muzero.inference.rules import SearchModel
from muzero.selfplay.league import League
from muzero.selfplay.league_folder import LeagueFolder
from muzero.selfplay.searching import BoolArray, Decision, MoveSearcher, RowArray

ITSELF = -1
"""In place of a seat's number: the learner plays both sides."""
_PREFIX = "league_"  # of the arrays in a checkpoint


class NoOpponents:
    """Nobody else: the learner plays both sides of every game."""

    def watch(self, model: SearchModel | ModelPair) -> Any:
        """The learner's model, as it is to be given weights and asked for its version."""
        return model

    def exchange(self, version: int) -> None:
        """A move begins, with weights of this learner step: see what is new in the league, if that is due."""

    def seat(self, fresh: BoolArray) -> None:
        """Decide who plays in the games of `fresh` `[B]`, which are about to begin."""

    def note_games(self, ended: BoolArray, scores: npt.NDArray[np.float64]) -> None:
        """Take down the games of `ended` `[B]`, by the scores `[B]` of player 0."""

    def decide(
        self,
        rows: RowArray,
        to_play: npt.NDArray[np.integer],
        own: MoveSearcher,
        search: Callable[[MoveSearcher, RowArray], Decision],
        values: Callable[[RowArray], npt.NDArray[np.floating]],
    ) -> Decision:
        """Search the positions of `rows` `[n]`, ascending, each for the player whose turn it is.

        Args:
            to_play: `[B]` seat to move.
            own: The learner's searcher.
            search: Has some of the rows searched.
            values: The learner's network's values of some of the rows.
        """
        return search(own, rows)

    def report(self) -> dict[str, float]:
        """How the player does in the league, under the names of the metrics reference."""
        return {}

    def state(self) -> tuple[dict[str, npt.NDArray[Any]], dict[str, Any]]:
        """Arrays and JSON that `restore` and `restore_games` continue from, to stand among those of self-play."""
        return {}, {}

    def restore(self, meta: dict[str, Any]) -> None:
        """Continue from `state`, but for the running games."""

    def restore_games(self, arrays: dict[str, npt.NDArray[Any]], meta: dict[str, Any]) -> None:
        """Seat those who sat in the saved games."""


class WatchedModel:
    """The learner's model, which also remembers the weights that it was given: copies of the player are made of them."""

    def __init__(self, model: SearchModel | ModelPair) -> None:
        self._model: Any = model
        self.weights: Mapping[str, Tensor] | None = None
        """None while they are the first ones."""

    def load(self, state: Mapping[str, Tensor], version: int) -> None:
        """See `LocalModel.load`."""
        self._model.load(state, version)
        self.weights = state

    def __getattr__(self, name: str) -> Any:
        return getattr(self._model, name)


class Opponents(NoOpponents):
    """Seats other players of the league in some of `B` games, and has their moves searched with their own weights.

    The league says who is next; that player gets the next `B / num_opponents` games to begin, the learner's seat changing from game
    to game, and its network stays loaded until the last of them is over. So the moves of a few players are searched in
    batches, and every game has one opponent from its beginning to its end.

    What is recorded of an opponent's move. Its policy is no target: the learner is to play better, not the same. The position
    has a value like any other: a return is seen by the player to move, whoever that is, so targets there say how the games go
    on between the learner and those it meets, which is what a search has to know behind its own moves. Where a return
    bootstraps from such a position, it does from the learner's own estimate of it, not from that of the opponent's network.

    Args:
        make_searcher: Makes a searcher with room for `B` games; called when an opponent is first needed.
        writer: Names the file of scores that this process writes.
        keeps_copies: Whether it saves the player's weights; of the processes that play for a learner one does.
        last_step: Learner step at which the run ends; what an exploiter has come to by then is kept as a copy.
    """

    def __init__(
        self,
        num_games: int,
        league: League,
        folder: LeagueFolder,
        config: LeagueConfig,
        make_searcher: Callable[[], MoveSearcher],
        *,
        writer: str,
        keeps_copies: bool,
        last_step: int,
    ) -> None:
        self._league, self._folder, self._make_searcher = league, folder, make_searcher
        self._interval, self._last_step = config.exchange_interval, last_step
        self._writer, self._keeps_copies = writer, keeps_copies
        self._games_each = max(1, num_games // config.num_opponents)
        self._names = [""] * config.num_opponents  # who is loaded in each place
        self._searchers: list[MoveSearcher | None] = [None] * config.num_opponents
        self._place = np.full(num_games, ITSELF)  # of each game's opponent
        self._seat = np.arange(num_games) % 2  # of the learner
        self._next, self._games_left = ITSELF, 0
        self._exchanged: int | None = None
        self._is_first = True
        self._sums = {"games": 0, "others": 0}

    def watch(self, model: SearchModel | ModelPair) -> Any:
        """See `NoOpponents`."""
        self._watched = WatchedModel(model)
        return self._watched

    def exchange(self, version: int) -> None:
        """See `NoOpponents`: the player's own news are put into the folder as well."""
        if self._is_first and self._keeps_copies:
            self._folder.rewind(version)
        self._is_first = False
        interval, last = self._interval, self._exchanged
        if last is not None and version // interval == last // interval:
            return
        self._exchanged = version
        league, folder, weights = self._league, self._folder, self._watched.weights
        if weights is not None and self._keeps_copies:
            is_main = league.player.role == "main"
            if is_main:
                folder.save_newest(weights, version)
            # Runs that end by the clock go on behind their last step, and would keep a copy at every exchange.
            ends = not is_main and 0 <= self._last_step - version <= interval
            if ends or league.is_copy_due(version - folder.newest_copy()):
                folder.save_copy(weights, version)
        folder.write_scores(self._writer, league.payoff.own)
        league.payoff.set_reported(folder.reported_scores(self._writer))
        league.meet(folder.others())

    def seat(self, fresh: BoolArray) -> None:
        """See `NoOpponents`."""
        self._place[fresh] = ITSELF
        self._seat[fresh] ^= 1
        for game in np.flatnonzero(fresh).tolist():
            if self._games_left <= 0:
                self._choose_next()
            self._games_left -= 1
            self._place[game] = self._next

    def note_games(self, ended: BoolArray, scores: npt.NDArray[np.float64]) -> None:
        """See `NoOpponents`."""
        is_other = ended & (self._place != ITSELF)
        self._sums["games"] += int(ended.sum())
        self._sums["others"] += int(is_other.sum())
        own = np.where(self._seat == 0, scores, -scores)
        for game in np.flatnonzero(is_other).tolist():
            name = self._names[self._place[game]]
            self._league.record(name, 0.5 + 0.5 * float(np.sign(own[game])))

    def decide(
        self,
        rows: RowArray,
        to_play: npt.NDArray[np.integer],
        own: MoveSearcher,
        search: Callable[[MoveSearcher, RowArray], Decision],
        values: Callable[[RowArray], npt.NDArray[np.floating]],
    ) -> Decision:
        """See `NoOpponents`."""
        places = np.where(to_play[rows] == self._seat[rows], ITSELF, self._place[rows])
        if (places == ITSELF).all():
            return search(own, rows)
        parts, decisions = [], []
        for place in np.unique(places).tolist():
            part = rows[places == place]
            searcher = own if place == ITSELF else self._searchers[place]
            assert searcher is not None
            decision = search(searcher, part)
            if place != ITSELF:
                decision = decision._replace(
                    policy=np.zeros_like(decision.policy),
                    has_policy=np.zeros_like(decision.has_policy),
                    root_value=values(part),
                )
            parts.append(part)
            decisions.append(decision)
        order = np.argsort(np.concatenate(parts))
        return Decision(*(np.concatenate(column)[order] for column in zip(*decisions, strict=True)))

    def report(self) -> dict[str, float]:
        """See `NoOpponents`."""
        sums, self._sums = self._sums, {"games": 0, "others": 0}
        share = {"league/games_share": sums["others"] / sums["games"]} if sums["games"] else {}
        return self._league.report() | share

    def state(self) -> tuple[dict[str, npt.NDArray[Any]], dict[str, Any]]:
        """See `NoOpponents`."""
        arrays = {f"{_PREFIX}place": self._place.copy(), f"{_PREFIX}seat": self._seat.copy()}
        meta = {
            "players": self._league.state(),
            "names": list(self._names),
            "next": [self._next, self._games_left],
            "exchanged": self._exchanged,
            "sums": dict(self._sums),
        }
        return arrays, {"league": meta}

    def restore(self, meta: dict[str, Any]) -> None:
        """See `NoOpponents`; a run that was begun without a league has no state of one."""
        if (saved := meta.get("league")) is not None:
            self._league.restore(saved["players"])
            self._exchanged, self._sums = saved["exchanged"], dict(saved["sums"])

    def restore_games(self, arrays: dict[str, npt.NDArray[Any]], meta: dict[str, Any]) -> None:
        """See `NoOpponents`; the learner takes the place of one who is not there any more."""
        if (saved := meta.get("league")) is None:
            return
        self._seat[:] = arrays[f"{_PREFIX}seat"]
        places = arrays[f"{_PREFIX}place"]
        names = saved["names"]
        fits = len(names) == len(self._names)
        self._place[:] = ITSELF
        self._next, self._games_left = saved["next"] if fits else (ITSELF, 0)
        for place, name in enumerate(names if fits else []):
            if name and self._load(name, place):
                self._place[places == place] = place
            elif self._next == place:
                self._next, self._games_left = ITSELF, 0

    def _choose_next(self) -> None:
        """Ask the league who plays the next games; while all places are taken, the same player goes on."""
        free = [place for place in range(len(self._names)) if not (self._place == place).any()]
        self._games_left = self._games_each
        if not free:
            return
        name = self._league.opponent()
        if name == self._league.player.name:
            self._next = ITSELF
        elif name in self._names and "@" in name:  # a copy stays as it is
            self._next = self._names.index(name)
        else:
            self._next = free[0] if self._load(name, free[0]) else ITSELF

    def _load(self, name: str, place: int) -> bool:
        """Give a place the weights of a player; False if they cannot be had."""
        weights = self._folder.load(name)
        if weights is None:
            return False
        searcher = self._searchers[place] = self._searchers[place] or self._make_searcher()
        searcher.model.load(weights.state, weights.version)
        self._names[place] = name
        return True
