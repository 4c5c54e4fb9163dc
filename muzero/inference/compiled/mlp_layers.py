"""Two functions of an MLP, one behind the other, as one compiled call.

Letters: `n` rows of a call, `C` choices (actions, or chance codes), `L` latent size, `W` columns of a layer.
"""

from collections.abc import Callable

import numpy as np
from torch import Tensor, nn

from muzero.inference.compiled.calls import CompiledCall, make_plan
from muzero.inference.compiled.layers import (
    VECTOR,
    PackedLayer,
    Workspace,
    address,
    aligned,
    round_up,
)
from muzero.inference.compiled.panels import Number
from muzero.inference.compiled.records import Records
from muzero.network.factored import weight_of
from muzero.network.mlp import MLPFunctions, Trunk

CHUNK = 64
"""Rows that pass all layers together: their hidden units stay in the second-level cache."""

MIN_ROWS_PER_THREAD = 64
"""Handing rows to another thread takes about as long as computing so many."""

Function = tuple[Trunk, nn.Linear]
"""A function of a network: hidden layers and an output layer."""


class TrunkPair:
    """The first function makes latents, of observations or of other latents by a choice; the second says what they are worth.

    So h and f make a root and g and f a step; with chance codes phi and psi follow an action, g and f a code.

    Args:
        first: Outputs a latent; behind it there may be the reward's atoms, and then the turn logit.
        second: Outputs logits, then the value's atoms.
        choices: `[C, hidden]`, what each choice adds to the first layer, asked for whenever there are new weights; None if the
            first function takes observations.
        num_threads: Threads that share the rows of a call.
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
                # Whatever the logits are of, the executor calls them actions.
                num_actions=num_logits,
                reward_first=size if first[1].out_features > size else -1,
                turn_at=turn_at if first[1].out_features > turn_at else -1,
                num_first=len(linear_layers(*first)),
                num_inputs=self._sources[0].in_features,
                is_residual=network.residual_dynamics and choices is not None,
            )
            for program in programs
        ]
        self.call = CompiledCall(workers, min_rows=MIN_ROWS_PER_THREAD)
        self.pack()

    def _make_program(self, space: Workspace, dtype: Number) -> Records:
        widest = max(max(layer.depth, layer.width) for layer in self.layers)
        # A vector may look behind the last row.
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
        """Take the weights of the layers that this was made from."""
        for source, layer in zip(self._sources, self.layers, strict=True):
            layer.write(weight_of(source).t().numpy()[None], source.bias.numpy())
        if self._choices is not None:
            # The bias of the first layer rides with the choice.
            rows = (self._choices() + self._sources[0].bias).numpy()
            self._offsets[:, : rows.shape[1]] = rows

    def write_choices(self, rows: Tensor) -> None:
        """Let choices 0 to `n - 1` add `rows` `[n, hidden]` to the first layer, until there are new weights."""
        self._offsets[: len(rows), : rows.shape[1]] = (rows + self._sources[0].bias).numpy()


def linear_layers(trunk: Trunk, output: nn.Linear) -> list[nn.Linear]:
    """The layers of a trunk and its output layer."""
    return [*(layer for layer in trunk.layers if isinstance(layer, nn.Linear)), output]
