"""Evaluates the first visits of a Gumbel search together, since its noise already decides them.

Shapes: `K` considered actions.
"""

import numpy as np

from mcts import RootOutput, SearchSettings
from mcts.base import ROOT_INDEX, BoolArray, FloatArray, ModelOutput, Selection
from muzero.inference.entity_models import LearnedModel


class RootBatch:
    """A model for one search that answers its first `K` simulations from a single call.

    Any request that it did not foresee goes to the model.
    """

    def __init__(
        self,
        model: LearnedModel,
        settings: SearchSettings,
        root: RootOutput,
        legal: BoolArray,
        noise: FloatArray | None,
    ) -> None:
        scores = root.prior_logits + (0.0 if noise is None else settings.gumbel_scale * noise)
        count = min(settings.max_num_considered_actions, settings.num_simulations)
        ranked = np.argsort(np.where(legal, -scores, np.inf), axis=1, kind="stable")[:, :count]
        rows, ranks = np.nonzero(np.take_along_axis(legal, ranked, 1))
        nodes = ranks + 1
        self.num_edges = len(rows)
        self._model = model
        self._edges = np.array(
            [rows, np.full_like(rows, ROOT_INDEX), ranked[rows, ranks], nodes], np.int32
        )
        self._index = np.zeros((len(legal), model.num_nodes), np.intp)
        self._index[rows, nodes] = np.arange(len(rows))

        outputs = []
        for first in range(0, len(rows), model.batch_size):
            output = model.recurrent(Selection(*self._edges[:, first : first + model.batch_size]))
            fields = output.reward, output.discount, output.prior_logits, output.value
            outputs.append([each.copy() for each in fields])
        self._fields = [np.concatenate(each) for each in zip(*outputs, strict=True)]

    def recurrent(self, selection: Selection) -> ModelOutput:
        """Returns the outputs of the edges."""
        index = self._index[selection.row, selection.node]
        if not np.array_equal(self._edges[:, index], selection):
            return self._model.recurrent(selection)
        return ModelOutput(*(each[index] for each in self._fields))
