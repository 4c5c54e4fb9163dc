"""Images of the network and search policies at fixed positions, rendered at each evaluation.

Shapes: `P` positions, `A` actions, `H` and `W` pixels.
"""

from collections.abc import Mapping

import numpy as np
import pyspiel
from torch import Tensor

from muzero.envs.open_spiel.batched import OpenSpielFrames
from muzero.envs.open_spiel.games.display import BoardReader
from muzero.envs.open_spiel.loading import sample_chance
from muzero.evaluation.agent import Agent
from muzero.evaluation.drawing import Image, arrange, draw_board, draw_policy, shares
from muzero.evaluation.players import AgentPlayer

NUM_POSITIONS = 4


class PolicyPictures:
    """Renders a grid with one row per position: the board, network policy and search policy.

    Args:
        agent: Searches the positions. It must not be shared, and needs a batch size of at least
            `NUM_POSITIONS`.
        game: A game for which `can_draw` is true.
        frames: Converts the game's states to observations.
        rng: Samples the positions once, with `draw_positions`.
    """

    def __init__(
        self,
        agent: Agent,
        game: pyspiel.Game,
        frames: OpenSpielFrames,
        rng: np.random.Generator,
    ) -> None:
        self._agent, self._reader = agent, BoardReader(game)
        self.states = draw_positions(game, rng)
        player = AgentPlayer(agent, frames)
        self._observation, self._legal = player.observations(self.states), player.legal(self.states)

    def draw(self, weights: Mapping[str, Tensor], version: int) -> Image:
        """Render the grid `[H, W, 3]` for the given weights."""
        self._agent.model.load(weights, version)
        policies = self._agent.policies(self._observation, self._legal, self.states)
        rows = []
        for number, state in enumerate(self.states):
            board, targets = self._reader.read(state), move_targets(self._reader, state)
            panels = [
                draw_policy(board, *shares(policy[number], targets, len(board.cells)))
                for policy in policies
            ]
            rows.append([draw_board(board), *panels])
        return arrange(rows)


def move_targets(reader: BoardReader, state: pyspiel.State) -> list[int | None]:
    """Return the destination cell of each action `[A]`; None if it is illegal or has no cell."""
    board = reader.read(state)
    found: list[int | None] = [None] * state.num_distinct_actions()
    for action in state.legal_actions():
        cells = reader.cells_of(board, action, state.action_to_string(action))
        found[action] = cells[-1] if cells else None
    return found


def can_draw(game: pyspiel.Game) -> bool:
    """Return whether the game has a board of cells and its moves target cells (unlike 2048)."""
    state = game.new_initial_state()
    sample_chance(state, np.random.default_rng(0))
    return any(cell is not None for cell in move_targets(BoardReader(game), state))


def draw_positions(game: pyspiel.Game, rng: np.random.Generator) -> list[pyspiel.State]:
    """Sample `P` non-terminal positions, each from the start of a different quarter of a game.

    Each position comes from its own random game.
    """
    positions = []
    for quarter in range(NUM_POSITIONS):
        met = []
        state = game.new_initial_state()
        sample_chance(state, rng)
        while not state.is_terminal():
            met.append(state.clone())
            state.apply_action(int(rng.choice(state.legal_actions())))
            sample_chance(state, rng)
        positions.append(met[len(met) * quarter // NUM_POSITIONS])
    return positions
