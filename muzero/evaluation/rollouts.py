"""UCT with random rollouts in copies of a Gymnasium game, like OpenSpiel's `MCTSBot`.

A node stands for a sequence of moves. Each simulation plays them in a new copy with its own chance
events (open-loop search), so the legal moves of a node may differ between visits. Without chance,
proved results are backed up as in MCTS-Solver (Winands et al., 2008).
"""

import math
import random
from dataclasses import dataclass, field

import numpy as np

from muzero.envs.global_generators import seeded_globals
from muzero.envs.gym.game import GymGame, Node

MAX_ROLLOUT = 1_000
"""Moves after which a rollout is decided by the scores so far."""


@dataclass(slots=True)
class _Edge:
    """Values are final returns of player 0."""

    visits: int = 0
    total: float = 0.0
    proved: float | None = None
    children: dict[int, "_Edge"] = field(default_factory=dict)


class _Simulation:
    """A game that continues from `root` in a copy."""

    def __init__(self, game: GymGame, root: Node, key: int) -> None:
        self._row = game.scratch
        self._row.attach(game.copy_of(root, key))
        self._all = list(range(self._row.num_actions))
        self.legal: list[int] = np.flatnonzero(root.legal).tolist()
        self.sign = 1 - 2 * root.to_play
        """1 if player 0 moves, -1 if player 1 does, and 0 at the end."""
        self.score = root.score

    def play(self, action: int) -> None:
        reward, player, mask = self._row.step_unobserved(action)
        self.score += self.sign * reward
        self.sign = 0 if player < 0 else 1 - 2 * player
        self.legal = self._all if mask is None else mask.nonzero()[0].tolist()


def uct_move(game: GymGame, root: Node, *, num_simulations: int, c: float, seed: int) -> int:
    """Returns a proved win, or else the most visited move that is not a proved loss."""
    game.require_copies(f"rollout:{num_simulations}")
    rng = random.Random(seed)
    top = _Edge()
    solves = not game.information.has_chance
    with game.lock, seeded_globals(seed):
        for _ in range(num_simulations):
            _simulate(top, _Simulation(game, root, rng.getrandbits(63)), rng, c, solves, game)
            if top.proved is not None:
                break

    sign = 1 - 2 * root.to_play

    def rank(action: int) -> tuple[float, ...]:
        edge = top.children[action]
        return sign * (edge.proved or 0.0), edge.visits, sign * edge.total

    return max(top.children, key=rank)


def _simulate(
    top: _Edge, played: _Simulation, rng: random.Random, c: float, solves: bool, game: GymGame
) -> None:
    path = []
    edge = top
    while played.sign and (edge is top or (edge.visits and edge.proved is None)):
        path.append((edge, played.sign, len(played.legal)))
        action = _select(edge, played, rng, c)
        edge = edge.children.setdefault(action, _Edge())
        played.play(action)
    if solves and not played.sign:
        edge.proved = played.score

    for _ in range(MAX_ROLLOUT if edge.proved is None else 0):
        if not played.sign:
            break
        played.play(rng.choice(played.legal))
    value = played.score if edge.proved is None else edge.proved

    edge.visits += 1
    edge.total += value
    for parent, sign, num_legal in reversed(path):
        parent.visits += 1
        parent.total += value
        proved = [sign * x.proved for x in parent.children.values() if x.proved is not None]
        if proved and (len(proved) == num_legal or max(proved) >= game.max_utility()):
            parent.proved = sign * max(proved)


def _select(parent: _Edge, played: _Simulation, rng: random.Random, c: float) -> int:
    if untried := [action for action in played.legal if action not in parent.children]:
        return rng.choice(untried)
    log_visits = math.log(parent.visits)

    def bound(action: int) -> float:
        edge = parent.children[action]
        if edge.proved is not None:
            return played.sign * edge.proved
        return played.sign * edge.total / edge.visits + c * math.sqrt(log_visits / edge.visits)

    return max(played.legal, key=bound)
