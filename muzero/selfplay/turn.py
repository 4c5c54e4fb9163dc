"""One move of all self-play games, which the search and the explorers fill in.

Shapes: `B` games, `*O` observation shape, `D` action dimensions, `T` size of a policy target.
"""

from typing import Any

import numpy as np
import numpy.typing as npt

from muzero.envs.actions import ActionSpec
from muzero.envs.base import TimeStep
from muzero.replay.episode import AS_POLICY
from muzero.selfplay.tally import Totals


class Turn:
    """The current positions of `B` games, and the actions and targets chosen for them so far.

    Args:
        step: The positions.
        observation: `[B, *O]` their stacked frames.
        moves: `[B]` moves played before in the current episodes.
        totals: The counters of self-play, to which an explorer adds its own simulations.
    """

    def __init__(
        self,
        step: TimeStep,
        observation: npt.NDArray[Any],
        moves: npt.NDArray[np.int64],
        learner_step: int,
        totals: Totals,
        actions: ActionSpec,
        policy_size: int,
    ) -> None:
        self.step = step
        self.observation = observation
        self.moves = moves
        self.learner_step = learner_step
        self.totals = totals

        num_games = len(moves)
        self.is_sampled = step.playing.copy()
        """`[B]` the positions that the learner trains on."""
        self.is_searched = self.is_sampled.copy()
        """`[B]` those of them that need a tree search."""
        self.has_action = np.zeros(num_games, np.bool_)
        """`[B]` where the action was chosen before the search, which then only yields targets."""
        self.action = actions.zeros(num_games)
        """`[B]` or `[B, D]` actions to play."""
        if step.idle is not None:
            self.action[step.idle] = actions.first_legal(step.legal[step.idle])

        # The targets; see `Segment`.
        self.policy = np.zeros((num_games, policy_size), np.float32)
        self.has_policy = np.zeros(num_games, np.bool_)
        self.root_value = np.zeros(num_games, np.float32)
        self.behaviour = np.full(num_games, AS_POLICY, np.float32)
