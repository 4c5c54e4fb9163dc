"""The text outline of a saved search tree."""

import numpy as np

from mcts import Search, SearchSettings, run
from muzero.evaluation.saved_tree import SavedTree
from tests.oracles.table_model import TableModel


def test_outline_keeps_significant_digits_of_small_values():
    model = TableModel.draw(np.random.default_rng(0), dtype=np.float32)
    search = Search(SearchSettings(num_simulations=4), batch_size=1, num_actions=4)
    output = run(search, model, model.root([0], 5), np.ones((1, 4), bool))
    tree = SavedTree.of(search.tree, unit=1e-4)
    root, best, *_ = (line.split() for line in tree.outline().splitlines())
    np.testing.assert_allclose(float(root[4]), 1e-4 * output.value[0], rtol=0.01)
    np.testing.assert_allclose(float(best[4]), 1e-4 * output.qvalues[0, int(best[0])], rtol=0.01)
