"""Self-play in which a league's other players take one side of some games."""

from functools import partial
from typing import Any

import numpy.typing as npt

from muzero.replay.episode import Segment
from muzero.selfplay.opponents import Opponents
from muzero.selfplay.searching import BoolArray, Decision, RowArray
from muzero.selfplay.selfplay import SelfPlay
from muzero.selfplay.turn import Turn


class LeaguePlay(SelfPlay):
    """Searches each move with the weights of the player to move, and scores the games.

    Args:
        opponents: Assigns the players to the games. The other arguments are those of `SelfPlay`.
    """

    def __init__(self, opponents: Opponents, *arguments: Any, **options: Any) -> None:
        self._opponents = opponents
        super().__init__(*arguments, **options)
        self.model = opponents.watch(self.model)

    def play(self, learner_step: int) -> list[Segment]:
        """Synchronizes with the league if that is due, and plays one move in every game."""
        self._opponents.exchange(self.model.version)
        return super().play(learner_step)

    def _decide(self, turn: Turn, rows: RowArray) -> Decision:
        return self._opponents.decide(
            rows,
            turn.step.to_play,
            self._searcher,
            partial(self._search_with, turn),
            lambda part: self.model.values(turn.observation[part]),
        )

    def _begin_episodes(self, is_new: BoolArray) -> None:
        super()._begin_episodes(is_new)
        self._opponents.seat(is_new)

    def _note_episodes(self, ended: BoolArray) -> None:
        super()._note_episodes(ended)
        self._opponents.note_games(ended, self._scores)

    def report(self) -> dict[str, float]:
        """Returns the metrics of self-play and of the league."""
        return super().report() | self._opponents.report()

    def state(self) -> tuple[dict[str, npt.NDArray[Any]], dict[str, Any]]:
        """Adds the opponents of the running games."""
        arrays, meta = super().state()
        seats, _ = self._opponents.state()
        return arrays | seats, meta

    def lasting_state(self) -> dict[str, Any]:
        """Adds the state of the league."""
        _, league = self._opponents.state()
        return super().lasting_state() | league

    def restore(self, arrays: dict[str, npt.NDArray[Any]], meta: dict[str, Any]) -> str | None:
        """Restores the league first, since it chooses the opponents of any new episodes."""
        self._opponents.restore(meta)
        return super().restore(arrays, meta)

    def _restore_episodes(self, arrays: dict[str, npt.NDArray[Any]], meta: dict[str, Any]) -> None:
        super()._restore_episodes(arrays, meta)
        self._opponents.restore_games(arrays, meta)
