"""Compiles two consecutive functions of an MLP into one call.

Shapes: `n` batch size of a call, `C` choices (actions or chance codes).
"""

from collections.abc import Callable

import numpy as np
from torch import Tensor, nn

from muzero.accel.inference.calls import CompiledCall, make_plan
from muzero.accel.inference.layers import (
    VECTOR,
    PackedLayer,
    Workspace,
    address,
    aligned,
    round_up,
)
from muzero.accel.inference.panels import Number
from muzero.accel.inference.records import Records
from muzero.network.factored import weight_of
from muzero.network.mlp import MLPFunctions, Trunk

CHUNK = 64
"""Rows that go through all layers together, so that their activations stay in the L2 cache."""

MIN_ROWS_PER_THREAD = 64
"""Handing work to another thread costs about as much as computing this many rows."""

Function = tuple[Trunk, nn.Linear]
"""One function of a network: its hidden layers and its output layer."""


class TrunkPair:
    """Fuses a function that produces latents with the function that predicts from them.

    The prediction follows the representation at a root, and the dynamics in a step. With chance
    codes, the afterstate dynamics and afterstate prediction form another pair.

    Args:
        first: Outputs a latent, optionally followed by the reward atoms and then the turn logit.
        second: Outputs logits followed by the value atoms.
        choices: Returns `[C, hidden]`, each choice's contribution to the first layer. It is called
            after every weight update. None if `first` takes observations.
        num_threads: Number of threads that split each batch.
    """

    def __init__(
        self,
        network: MLPFunctions,
        first: Function,
        second: Function,
        choices: Callable[[], Tensor] | None,
        dtype: Number,
        num_threads: int,
    ) -> None:
        self._sources = [*linear_layers(*first), *linear_layers(*second)]
        self._outputs = (first[1], second[1])
        self._choices = choices
        self.layers = [
            PackedLayer(
                1,
                round_up(source.in_features, VECTOR),
                round_up(source.out_features, VECTOR),
                relu=source not in self._outputs,
                dtype=dtype,
            )
            for source in self._sources
        ]
        self._spaces = [Workspace(CHUNK) for _ in range(num_threads)]
        programs = [self._make_program(space, dtype) for space in self._spaces]
        if choices is not None:
            self._offsets = aligned((len(choices()), self.layers[0].width), np.float32)
            for program in programs:
                program[0]["bias"] = address(self._offsets)
        size = network.latent_shape[0]
        num_logits = second[1].out_features - network.value_support.size
        turn_at = size + network.reward_support.size
        workers = [
            make_plan(
                program,
                network,
                dtype,
                chunk=CHUNK,
                # The executor treats chance logits as action logits.
                num_actions=num_logits,
                reward_first=size if first[1].out_features > size else -1,
                turn_at=turn_at if first[1].out_features > turn_at else -1,
                num_first=len(linear_layers(*first)),
                num_inputs=self._sources[0].in_features,
                is_residual=network.residual_dynamics and choices is not None,
            )
            for program in programs
        ]
        self.call = CompiledCall(
            workers, min_rows=MIN_ROWS_PER_THREAD, num_players=network.spec.num_players
        )
        self.pack()

    def _make_program(self, space: Workspace, dtype: Number) -> Records:
        widest = max(max(layer.depth, layer.width) for layer in self.layers)
        # A vector load may read past the last row.
        numbers = (CHUNK + 1) * widest
        pair = [space.keep(aligned(numbers, dtype)) for _ in range(2)]
        result = space.keep(aligned(numbers, np.float32))
        jobs, place = [], 0
        for source, layer in zip(self._sources, self.layers, strict=True):
            is_last = source in self._outputs
            out = result if is_last else pair[1 - place]
            jobs.append(space.job(layer, address(pair[place]), address(out), to_float=int(is_last)))
            place = 0 if is_last else 1 - place
        return space.program(jobs)

    def pack(self) -> None:
        """Repack the current weights of the source layers."""
        for source, layer in zip(self._sources, self.layers, strict=True):
            layer.write(weight_of(source).t().numpy()[None], source.bias.numpy())
        if self._choices is not None:
            # The first layer's bias is folded into the per-choice offsets.
            rows = (self._choices() + self._sources[0].bias).numpy()
            self._offsets[:, : rows.shape[1]] = rows

    def write_choices(self, rows: Tensor) -> None:
        """Set the first-layer contributions `[n, hidden]` of choices 0 to `n - 1`.

        They remain valid until the next weight update.
        """
        self._offsets[: len(rows), : rows.shape[1]] = (rows + self._sources[0].bias).numpy()


def linear_layers(trunk: Trunk, output: nn.Linear) -> list[nn.Linear]:
    """Return the linear layers of a trunk, followed by its output layer."""
    return [*(layer for layer in trunk.layers if isinstance(layer, nn.Linear)), output]
