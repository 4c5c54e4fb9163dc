"""Plays Connect Four with an exported agent, using only ONNX Runtime and `mcts`.

    muzero-export run=builtin:connect_four format=onnx to=connect_four_onnx
    python play_onnx.py connect_four_onnx 0 6

The agent plays both sides, after the opening columns (0 to 6) that follow the directory.
"""

import json
import sys
from pathlib import Path

import numpy as np
import onnxruntime

from mcts import ModelOutput, RootOutput, Search, SearchSettings, run

ROWS, COLUMNS, EMPTY = 6, 7, 2


class OnnxAgent:
    """Searches one position at a time with the exported models."""

    def __init__(self, folder):
        about = json.loads((folder / "agent.json").read_text())
        self.initial_session, self.recurrent_session = (
            onnxruntime.InferenceSession(folder / about["models"][name]["file"])
            for name in ("initial_inference", "recurrent_inference")
        )
        settings = SearchSettings(**about["search"])
        self.search = Search(settings, batch_size=1, num_actions=about["num_actions"])
        self.latents = {}  # by node; the search itself never sees them

    def choose(self, observation, legal):
        latent, logits, value = self.initial_session.run(None, {"observation": observation[None]})
        self.latents = {0: latent}
        return int(run(self.search, self, RootOutput(logits, value), legal[None]).best_action[0])

    def recurrent(self, selection):
        """Evaluates the edge that the search has selected."""
        latent, action = self.latents[selection.parent[0]], selection.action.astype(np.int64)
        outputs = self.recurrent_session.run(None, {"latent": latent, "action": action})
        self.latents[selection.node[0]], reward, discount, logits, value = outputs
        return ModelOutput(reward, discount, logits, value)


def observe(board, player):
    """Returns the planes: player 0's stones, player 1's, empty cells, and the player to move."""
    planes = [board == 0, board == 1, board == EMPTY, np.full(board.shape, player)]
    return np.array(planes, np.float32)


def has_four(stones):
    """Returns whether a mask of stones has four in a line."""
    padded = np.pad(stones, 3)
    return any(
        np.all([np.roll(padded, (k * down, k * right), (0, 1)) for k in range(4)], axis=0).any()
        for down, right in ((0, 1), (1, 0), (1, 1), (1, -1))
    )


if len(sys.argv) < 2:
    sys.exit(__doc__)
agent, opening = OnnxAgent(Path(sys.argv[1])), [int(column) for column in sys.argv[2:]]
board, moves = np.full((ROWS, COLUMNS), EMPTY), []  # row 0 is at the bottom
while (board == EMPTY).any() and not has_four(board == 0) and not has_four(board == 1):
    player, legal = len(moves) % 2, board[-1] == EMPTY
    column = opening.pop(0) if opening else agent.choose(observe(board, player), legal)
    if column not in np.flatnonzero(legal):
        sys.exit(f"column {column} is full or not on the board")
    board[np.argmax(board[:, column] == EMPTY), column] = player
    moves.append(column)
print("\n".join(" ".join("xo."[cell] for cell in row) for row in board[::-1]))
print("moves:", *moves)
