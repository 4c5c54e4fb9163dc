"""Self-play statistics: totals for the run, and means since the last report."""

from collections import defaultdict
from dataclasses import dataclass

import numpy as np
import numpy.typing as npt

from muzero.selfplay.model_errors import ModelErrors
from muzero.selfplay.searching import Decision


@dataclass(slots=True)
class Totals(ModelErrors):
    """Self-play totals since the start of the run."""

    games: int = 0
    env_steps: int = 0
    opening_steps: int = 0
    simulations: int = 0
    rewarded_steps: int = 0
    """Moves whose reward was not 0."""
    useful_loops: int = 0
    """Times that an actor found that waiting can pay, contrary to `search.idle_reward`."""
    contradictions: int = 0
    """Repeated moves that had another outcome, in a run that assumes no chance."""
    stalled_steps: int = 0
    """Steps of a batch of games, at which half of them had lasted far too long."""


class Tally:
    """Accumulates self-play statistics between reports."""

    def __init__(self) -> None:
        self._sums: defaultdict[str, float] = defaultdict(float)

    def note_searches(self, decision: Decision) -> None:
        """Record the searches for one move of all games."""
        sums, policy = self._sums, decision.slot_policy[decision.has_policy]
        sums["searches"] += len(decision.has_policy)
        sums["full_searches"] += int(decision.has_policy.sum())
        sums["simulations"] += int(decision.num_simulations.sum())
        sums["policy_entropy"] -= float((policy * np.log(np.maximum(policy, 1e-30))).sum())
        sums["root_value"] += float(decision.root_value.sum())
        sums["search_depth"] += float(decision.depth.sum())

    def note_calls(self, calls: int, rows: int) -> None:
        """Record network calls and the number of positions that they evaluated."""
        self._sums["calls"] += calls
        self._sums["rows"] += rows

    def note_games(self, lengths: npt.NDArray[np.int64], scores: npt.NDArray[np.float64]) -> None:
        """Record finished games, given their lengths in moves and player 0's scores."""
        sums = self._sums
        sums["games"] += len(lengths)
        sums["length"] += int(lengths.sum())
        sums["score"] += float(scores.sum())
        sums["wins"] += int((scores > 0).sum())
        sums["draws"] += int((scores == 0).sum())

    def note_truncations(self, scores: npt.NDArray[np.float64]) -> None:
        """Record which of the finished games were truncated, given player 0's scores in them."""
        self._sums["undecided"] += int((scores == 0).sum())

    def report(self, num_players: int) -> dict[str, float]:
        """Return the `selfplay/*` means since the last report, and reset the sums."""
        sums, self._sums = self._sums, defaultdict(float)
        report: dict[str, float] = {}
        if searches := sums["searches"]:
            report["selfplay/root_value"] = sums["root_value"] / searches
            report["selfplay/search_depth"] = sums["search_depth"] / searches
            report["selfplay/simulations_per_move"] = sums["simulations"] / searches
            report["selfplay/full_search_fraction"] = sums["full_searches"] / searches
        if calls := sums["calls"]:
            report["selfplay/rows_per_network_call"] = sums["rows"] / calls
        if sums["full_searches"]:
            report["selfplay/policy_entropy"] = sums["policy_entropy"] / sums["full_searches"]
        if games := sums["games"]:
            report["selfplay/game_length"] = sums["length"] / games
            if num_players == 1:
                report["selfplay/score"] = sums["score"] / games
            else:
                report["selfplay/first_player_win_rate"] = sums["wins"] / games
                report["selfplay/draw_rate"] = (sums["draws"] - sums["undecided"]) / games
                report["selfplay/undecided_rate"] = sums["undecided"] / games
        return report

    def state(self) -> dict[str, float]:
        """Return the JSON-serializable state for `restore`."""
        return dict(self._sums)

    def restore(self, state: dict[str, float]) -> None:
        """Restore the result of `state`."""
        self._sums = defaultdict(float, state)
