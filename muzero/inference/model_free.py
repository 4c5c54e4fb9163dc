"""Saves the steps of a model that is not trusted.

Shapes: `n` edges.
"""

import numpy as np
import torch

from mcts import Model
from mcts.base import ROOT_INDEX, ModelOutput, Selection
from muzero.inference.entity_models import LearnedModel
from muzero.network.changes.scalar import stored_reading


class ModelFreeEdges:
    """Answers a search with the Q-values of its roots while the trust is at most `min_trust`.

    Args:
        model: Holds the roots of a `ScalarNetwork`.
        trusted: Answers the search above that trust.
    """

    def __init__(self, model: LearnedModel, trusted: Model, min_trust: float) -> None:
        self._model = model
        self._trusted = trusted
        self._min_trust = min_trust

    def recurrent(self, selection: Selection) -> ModelOutput:
        """Evaluates `n` edges. Without trust they are leaves, so nothing below them counts."""
        model = self._model
        assert model.trust is not None
        if model.trust > self._min_trust:
            return self._trusted.recurrent(selection)

        roots = model.read_nodes(selection.row, np.full_like(selection.row, ROOT_INDEX))
        reading = stored_reading(torch.from_numpy(roots), model.spec.num_actions)
        qvalues = (reading.value + reading.advantage).numpy()
        reward = qvalues[np.arange(len(roots)), selection.action]
        zeros = np.zeros_like(reward)
        return ModelOutput(reward, zeros, np.zeros_like(qvalues), zeros)
