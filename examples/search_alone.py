"""Runs the search with a custom model and no network: `python search_alone.py`.

Two players take turns removing one to three stones, and whoever takes the last one wins.
See docs/search.md for the search's interface.
"""

import numpy as np

from mcts import ModelOutput, RootOutput, Search, SearchSettings, run
from mcts.export import to_text


class Stones:
    """The rules as a model: it tracks the stones left at each node, and only a win has a reward."""

    def __init__(self, stones):
        self.left = {(row, 0): count for row, count in enumerate(stones)}

    def recurrent(self, selection):
        """Plays the selected moves. Rewards are for the player who moved."""
        before = np.array([self.left[place] for place in zip(selection.row, selection.parent)])
        left = before - selection.action - 1
        self.left.update(zip(zip(selection.row, selection.node), left))
        over = before <= 0
        return ModelOutput(
            reward=np.where(over, 0, np.where(left == 0, 1.0, np.where(left < 0, -1.0, 0))),
            # A negative discount means that the other player moves next.
            discount=np.where(over | (left <= 0), 0.0, -1.0),
            prior_logits=np.zeros((len(left), 3)),
            value=np.zeros(len(left)),
        )


stones = [5, 6, 7, 8, 21]
search = Search(
    SearchSettings(kind="puct", num_simulations=800), batch_size=len(stones), num_actions=3
)
roots = RootOutput(np.zeros((len(stones), 3)), np.zeros(len(stones)))
output = run(search, Stones(stones), roots, legal=np.ones((len(stones), 3), bool))
for row, count in enumerate(stones):
    print(
        f"{count:2} stones: take {output.best_action[row] + 1}, value {output.best_value[row]:+.2f}"
    )
print(to_text(search.tree, row=0, max_depth=1, action_names=["take 1", "take 2", "take 3"]))
