"""Beam search over copies of a deterministic environment, guided by an agent's network.

Shapes: `n` states of a beam, `A` actions, `*O` observation shape.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np
import numpy.typing as npt

from mcts.base import BoolArray, RootOutput
from muzero.envs.states import GameRules, State

if TYPE_CHECKING:
    from muzero.envs.gym.rules import GymState

Predict = Callable[[npt.NDArray[Any], BoolArray], RootOutput]
"""Maps observations `[n, *O]` and masks `[n, A]` to policy logits and values."""

CHILDREN_PER_STATE = 3
"""A beam that is ranked by values steps this many times its width."""
CHUNK = 64
"""States that are stepped or evaluated between two looks at the clock."""
LONGEST_EPISODE = 10_000
"""Moves of an episode, if the environment has no time limit."""
LONGEST_WAIT = 1_000
"""Moves after which a beam that may loop gives up on the end of such a long episode."""


class Line(NamedTuple):
    """A sequence of moves from the start."""

    state: State | None
    """None if the episode is over."""
    moves: tuple[Any, ...]
    """The last action and the `moves` before it, or nothing. Lines share their beginnings."""
    total: float
    """The sum of its rewards, in the units of training."""
    discounted: float
    log_probability: float

    @property
    def actions(self) -> list[int]:
        """The actions, in order."""
        actions, moves = [], self.moves
        while moves:
            action, moves = moves
            actions.append(action)
        return actions[::-1]


class BeamSearch:
    """Runs beams from one start, and keeps the best complete episode of all of them.

    Of the lines that reach the same observation, a beam continues only those that have earned more
    than all earlier ones. That is a heuristic, since an observation may omit part of the state.

    Args:
        max_moves: A line of this length counts as complete.
    """

    def __init__(
        self, rules: GameRules, predict: Predict, start: "GymState", discount: float, max_moves: int
    ) -> None:
        self._rules, self._predict, self._discount = rules, predict, discount
        self._start, self._max_moves = Line(start, (), 0.0, 0.0, 0.0), max_moves
        self.best: Line | None = None
        self.num_steps = 0
        """Steps of copies so far."""
        self.has_loops = False
        """Whether lines of different lengths have reached the same observation."""

    def run(
        self, width: int, *, by_value: bool, is_due: Callable[[], bool], waits: bool = False
    ) -> bool:
        """Runs one beam, ranked by values or else by the policy, until `is_due` returns True.

        Args:
            waits: Compares only lines of equal length, so that a line can stay in a loop.

        Returns:
            Whether its width has excluded no line.
        """
        beam, is_exhaustive = [self._start], True
        earned: dict[bytes, float] = {}
        may_never_end = waits and self._max_moves >= LONGEST_EPISODE
        for depth in range(LONGEST_WAIT if may_never_end else self._max_moves):
            if waits:
                earned.clear()
            if (scored := self._evaluate(beam, is_due)) is None:
                return False
            log_policy, value = scored
            if len(beam) > width:
                scores = [line.discounted for line in beam] + self._discount**depth * value
                kept = np.argsort(-scores, kind="stable")[:width]
                beam, log_policy, is_exhaustive = [beam[i] for i in kept], log_policy[kept], False
            if not by_value:
                log_policy += np.array([line.log_probability for line in beam])[:, None]
            count = width * (CHILDREN_PER_STATE if by_value else 1)
            order = np.argsort(-log_policy, axis=None, kind="stable")
            order = order[np.isfinite(log_policy.flat[order])]
            children: dict[bytes, Line] = {}
            # A move to a known observation does not use up the beam's width.
            while len(order) and len(children) < count:
                if is_due():
                    return False
                chosen, order = np.split(order, [min(CHUNK, count - len(children))])
                for line in self._play(beam, chosen, log_policy, depth):
                    key = self._rules.frames([line.state]).tobytes()
                    self.has_loops |= key in earned and key not in children
                    if line.total > earned.get(key, -np.inf):
                        children[key], earned[key] = line, line.total
            is_exhaustive &= len(order) == 0
            if not children:
                break
            beam = list(children.values())
        return is_exhaustive

    def follow(self, actions: list[int]) -> None:
        """Plays a known episode, which becomes the best if it is legal, complete and better."""
        beam = [self._start]
        for depth, action in enumerate(actions):
            if not beam or not (legal := self._rules.legal([beam[0].state]))[0, action]:
                return
            beam = self._play(beam, np.array([action]), np.zeros(legal.shape), depth)

    def _evaluate(
        self, beam: list[Line], is_due: Callable[[], bool]
    ) -> tuple[npt.NDArray[np.float64], npt.NDArray[np.float64]] | None:
        """Returns the log-probabilities `[n, A]` and the values `[n]`; None if time is up."""
        policies, values = [], []
        for first in range(0, len(beam), CHUNK):
            if is_due():
                return None
            states = [line.state for line in beam[first : first + CHUNK]]
            legal = self._rules.legal(states)
            output = self._predict(self._rules.frames(states), legal)
            logits = np.where(legal, np.nan_to_num(output.prior_logits.astype(float)), -np.inf)
            policies.append(logits - np.logaddexp.reduce(logits, 1, keepdims=True))
            values.append(output.value)
        return np.concatenate(policies), np.concatenate(values, dtype=np.float64)

    def _play(
        self, beam: list[Line], chosen: npt.NDArray[np.intp], log_policy: Any, depth: int
    ) -> list[Line]:
        """Plays the moves at these flat indices, and returns the lines that are not complete."""
        parents, actions = (each.tolist() for each in np.divmod(chosen, log_policy.shape[1]))
        moves = self._rules.play([beam[parent].state for parent in parents], actions)
        self.num_steps += len(actions)
        lines = []
        for index, (parent, action) in enumerate(zip(parents, actions, strict=True)):
            before, reward = beam[parent], float(moves.reward[index])
            line = Line(
                moves.states[index],
                (action, before.moves),
                before.total + reward,
                before.discounted + self._discount**depth * reward,
                log_policy[parent, action],
            )
            is_cut = moves.truncated is not None and moves.truncated[index]
            if line.state is not None and not is_cut and depth + 1 < self._max_moves:
                lines.append(line)
            elif self.best is None or line.total > self.best.total:
                self.best = line._replace(state=None)
        return lines
