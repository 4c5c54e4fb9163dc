"""The compiled CPU evaluator of the MLP with chance codes."""

from typing import Any

from torch import Tensor

from muzero.accel.inference.mlp import FusedFunctions
from muzero.accel.interface import Answer, FloatArray, Rows
from muzero.network.chance_mlp import StochasticMLP


class FusedStochasticMLP(FusedFunctions[StochasticMLP]):
    """Compiled CPU evaluator for a `StochasticMLP`, like `FusedMLP`.

    The afterstate dynamics and prediction (phi and psi) form one call, and the state dynamics and
    prediction (g and f) another. States and afterstates share the latent cache.

    Args:
        options: `batch_size`, `bfloat16` and `num_threads`.
    """

    def __init__(self, network: StochasticMLP, **options: Any) -> None:
        super().__init__(network, **options)
        own = self.network
        self._to_afterstate = self._pair(
            (own.afterstate_dynamics, own.afterstate_dynamics_output),
            (own.afterstate_prediction, own.afterstate_prediction_output),
            lambda: own.action.weight,
        )
        self._to_state = self._pair(
            (own.dynamics, own.dynamics_output), self._f, lambda: own.code.weight.t()
        )

    def afterstates(self, slab: Tensor, rows: Rows) -> tuple[FloatArray, FloatArray]:
        """Step from states to afterstates and return the chance logits and values."""
        answer = self._to_afterstate.call.from_latents(slab, rows)
        return answer.policy_logits, answer.value

    def states(self, slab: Tensor, rows: Rows) -> Answer:
        """Step from afterstates to states with the chance codes in `rows.action`."""
        return self._to_state.call.from_latents(slab, rows)

    def recurrent(self, slab: Tensor, rows: Rows) -> Answer:
        """Run a full step through the most likely chance code, like `StochasticNetwork.step`."""
        chance_logits, _ = self.afterstates(slab, rows)
        onward = Rows(len(rows.action), slab.device)
        onward.source[:] = onward.target[:] = rows.target
        onward.action[:] = chance_logits.argmax(1)
        return self.states(slab, onward)
