"""Searches stored positions again to refresh their policy and value targets."""

import math
from collections.abc import Callable

import numpy as np

from mcts import Model, RootOutput, Search, draw_noise, run
from mcts.base import FloatArray
from muzero.envs.actions import ActionSpec
from muzero.inference import root_values
from muzero.inference.central.remote import RemoteModel
from muzero.inference.local import LocalModel
from muzero.inference.slots import EveryAction, Slots
from muzero.replay.storage import RootPositions
from reanalyze.leases import Refreshed, Roots


class Refresher:
    """Searches stored positions with the model's current weights.

    The same weights give the same targets: bit for bit for the same batch, and up to rounding
    in another one if the search samples neither noise nor actions.

    Args:
        search: Must have room for the largest batch passed to `refresh`.
        root_value: `mean`, `policy` or `best`; see `search.root_value`.
        make_slots: Given the model, builds the mapping from search candidates to actions.
        with_qvalues: Also return the Q-values of all actions, for Retrace.
        prior_weight: Exponent applied to the policy prior at the root; see `temper`.
        root_noise: Whether the search adds the root noise of its settings.
    """

    def __init__(
        self,
        model: LocalModel | RemoteModel,
        search: Search,
        *,
        root_value: str,
        make_slots: Callable[[Model], Slots] = EveryAction,
        with_qvalues: bool = False,
        prior_weight: float = 1.0,
        root_noise: bool = False,
    ) -> None:
        self.model, self.search, self._root_value = model, search, root_value
        self._slots, self._with_qvalues = make_slots(model), with_qvalues
        self._prior_weight = prior_weight
        self._root_noise = root_noise

    def refresh(self, positions: RootPositions | Roots) -> Refreshed:
        """Returns new targets for `positions`."""
        actions = self.model.spec.actions
        root = self.model.roots(positions.observation)
        if self._prior_weight != 1.0:
            root = RootOutput(temper(root.prior_logits, actions, self._prior_weight), root.value)
        # Seeding by version makes samples reproducible, and different for new weights.
        rng = np.random.default_rng(self.model.version)
        root, legal = self._slots.roots(root, positions.legal, rng)
        noise = draw_noise(self.search.settings, legal, rng) if self._root_noise else None
        output = run(self.search, self._slots.model, root, legal, noise)
        value = root_values.root_value(output, self._root_value)
        qvalues = None
        if self._with_qvalues:
            # Retrace adds V - Q(a) at every step, which is unbiased only if V is the mean of Q
            # under the target policy. Shifting Q makes that hold for every kind of root value.
            qvalues = output.qvalues + (value - root_values.expected_qvalue(output))[:, None]
        policy = self._slots.target(output)
        return Refreshed(policy, value, self.model.version, actions.is_row, qvalues)


def temper(policy: FloatArray, actions: ActionSpec, weight: float) -> FloatArray:
    """Returns the parameters `[B, P]` of the distribution proportional to `policy ** weight`.

    A search improves its prior roughly to `prior * exp(sigma(Q))`. The network learns that
    target, so repeating the search adds `sigma(Q)` to the logits without bound, until no search
    can change the action. With a tempered prior the update is mirror descent with an entropy
    bonus, whose fixed point is `softmax(sigma(Q) / (1 - weight))`.

    Args:
        policy: Logits, or the mean and log standard deviation of a Gaussian before squashing.
        weight: In (0, 1].
    """
    if not actions.num_coordinates:
        return weight * policy
    tempered = policy.copy()
    tempered[:, actions.num_coordinates :] -= 0.5 * math.log(weight)
    return tempered
