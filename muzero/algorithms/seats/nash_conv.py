"""Exact NashConv of a policy in a small OpenSpiel game.

NashConv is the sum over the players of what each would gain by a best response to the others. It
is 0 at a Nash equilibrium. In a two-player constant-sum game, half of it is the exploitability.
"""

from dataclasses import dataclass
from typing import Any

import numpy as np
import numpy.typing as npt
import pyspiel

from muzero.algorithms.seats.matches import Policy
from muzero.envs.base import BoolArray, EnvSpec
from muzero.envs.open_spiel.seats import SeatView
from muzero.envs.seats import SeatFrames

MOST_STATES = 400_000
"""Size of the largest game tree that is evaluated exactly; Liar's Dice has 295,000 states."""
MOST_NUMBERS = 50_000_000
"""Limit on the entries of the table's frames and policies."""
_NUM_PROBES = 8


def is_constant_sum(game: pyspiel.Game) -> bool:
    """Returns whether the sum of the players' returns is the same in every game."""
    utilities = pyspiel.GameType.Utility
    return game.get_type().utility in (utilities.ZERO_SUM, utilities.CONSTANT_SUM)


@dataclass(frozen=True, slots=True)
class InformationStates:
    """All information states of a game, with their frames and legal actions."""

    game: pyspiel.Game
    keys: list[str]
    frame: npt.NDArray[np.float32]
    legal: BoolArray

    @classmethod
    def of(cls, game: pyspiel.Game, spec: EnvSpec) -> "InformationStates | None":
        """Returns the table, or None if the game is too large or its strings do not suffice.

        They do not if it has none, or if one string stands for states with different frames.
        """
        if not game.get_type().provides_information_state_string or _looks_large(game):
            return None
        view, frames = SeatView(game), SeatFrames(spec, 1)
        found: dict[str, tuple[npt.NDArray[np.float32], BoolArray]] = {}
        waiting, num_states = [game.new_initial_state()], 1
        while waiting:
            state = waiting.pop()
            if (seat := state.current_player()) >= 0:
                frame = np.zeros(spec.frame_shape, np.float32)
                legal = np.zeros(spec.num_actions, np.bool_)
                view.read(state, seat, frame, legal)
                frames.complete(frame, seat)
                known = found.setdefault(state.information_state_string(), (frame, legal))
                if known[0].tobytes() != frame.tobytes() or known[1].tobytes() != legal.tobytes():
                    return None
            actions = state.legal_actions()
            num_states += len(actions)
            size = len(found) * (spec.frame_shape[0] + spec.num_actions)
            if num_states > MOST_STATES or size > MOST_NUMBERS:
                return None
            waiting += map(state.child, actions)
        all_frames, masks = zip(*found.values(), strict=True)
        return cls(game, list(found), np.stack(all_frames), np.stack(masks))

    def report(self, policy: Policy) -> dict[str, Any]:
        """Returns `nash_conv`, and `exploitability` for two players with a constant sum."""
        weights = policy(self.frame, self.legal).astype(np.float64)
        weights /= weights.sum(axis=1, keepdims=True)
        table = {
            key: [(action, float(row[action])) for action in np.flatnonzero(legal).tolist()]
            for key, row, legal in zip(self.keys, weights, self.legal, strict=True)
        }
        value = float(pyspiel.nash_conv(self.game, table))
        report = {"nash_conv": value, "information_states": len(table)}
        is_duel = self.game.num_players() == 2 and is_constant_sum(self.game)
        return report | {"exploitability": value / 2} if is_duel else report


def _looks_large(game: pyspiel.Game) -> bool:
    """Whether Knuth's estimate of the tree's size, from a few random games, is far too high."""
    rng, total = np.random.default_rng(0), 0
    for _ in range(_NUM_PROBES):
        state, width = game.new_initial_state(), 1
        while actions := state.legal_actions():
            width *= len(actions)
            total += width
            if total > 20 * MOST_STATES * _NUM_PROBES:
                return True
            state.apply_action(actions[rng.integers(len(actions))])
    return False
