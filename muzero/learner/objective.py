"""The objective: how a family of models is trained.

Shapes: `B` batch size, `K` unroll steps.
"""

from abc import ABC, abstractmethod
from collections.abc import Callable, Collection, Mapping
from functools import reduce
from operator import add
from typing import Any, ClassVar, NamedTuple

import torch
from torch import Tensor, nn

from muzero.learner.auxiliary import AuxiliaryLoss, AuxiliaryOutput, to_part
from muzero.learner.context import Context
from muzero.learner.inputs import Inputs
from muzero.learner.losses.cross_entropy import Part, masked_mean, step_weights
from muzero.learner.losses.optional import OptionalLoss
from muzero.replay.batch import Batch


class Loss(NamedTuple):
    """The loss of a batch, with the intermediate results that the learner needs."""

    total: Tensor
    """The scalar to minimize."""
    parts: dict[str, Part]
    """The terms by name."""
    unrolled: Any
    """The result of `Objective.unroll`, detached."""
    metrics: dict[str, Tensor]
    """Scalars that auxiliary losses report."""


class Objective[Outputs: tuple[Any, ...]](ABC):
    """Turns a batch into a loss, replay priorities and metrics, for one family of models.

    `Outputs` is the result of an unroll: a `NamedTuple` of tensors. Auxiliary losses read its
    `latents`.

    A subclass defines `weights`, `unroll`, `terms` and `priorities`, and has an entry in
    `OBJECTIVES`. A learner step calls `draw`, `prepare` and `loss`, and after the backward pass
    `priorities` and `metrics`.

    A CUDA graph may replay all of these except `draw`, so they must not read tensors on the host
    or branch on their values. Running statistics belong in the network's buffers, updated in place:
    those are saved and averaged with the weights, and restored if the step is skipped.

    Args:
        auxiliary: Further terms by name: the optional losses in use, and the network's own.

    Raises:
        ValueError: An auxiliary loss has the name of one of the objective's terms.
    """

    requires: ClassVar[frozenset[str]] = frozenset()
    """What the learner and the replay buffer must provide; the constants are in `context.py`."""

    def __init__(self, context: Context, auxiliary: Mapping[str, AuxiliaryLoss]) -> None:
        self.context, self.network, self.config = context, context.network, context.config
        self._auxiliary, self._weights = auxiliary, self.weights()
        if taken := [name for name in auxiliary if name in self._weights]:
            raise ValueError(
                f"auxiliary_losses[{taken[0]!r}] has the name of a built-in loss; rename it"
            )
        self._optional = [loss for loss in auxiliary.values() if isinstance(loss, OptionalLoss)]
        self.reads_batches = any(loss.reads_batches for loss in self._optional)
        """Whether each step has to call `read_batch`, which rules out a CUDA graph."""
        self.state: dict[str, Tensor] = {}
        """Tensors that last from step to step, updated in place. Only checkpoints save them."""
        self.batch_statistics: list[Tensor] = []
        """What `finish_step` needs from a batch, written in place so that replicas can share it."""

    @abstractmethod
    def weights(self) -> dict[str, float]:
        """Returns the weight of each of `terms` and `model_terms`."""

    def weight_buffers(self) -> list[Tensor]:
        """Returns the buffers that change together with the weights, and are valid only with them.

        Unlike running statistics, they are never taken from a replica with older weights.
        """
        return []

    def draw(self, inputs: Inputs, rng: torch.Generator) -> dict[str, Tensor]:
        """Samples random numbers on the host, which become `inputs.draws`. Overrides add to them.

        Args:
            rng: Seeded by the learner step, so that resumed runs are identical.
        """
        return {name: x for loss in self._optional for name, x in loss.draw(inputs, rng).items()}

    def read_batch(self, batch: Batch, inputs: Inputs, step: int) -> None:
        """Shows the batch of learner step `step` to the optional losses that need it."""
        for loss in self._optional:
            loss.read_batch(batch, inputs, step)

    def prepare(self, inputs: Inputs) -> Inputs:
        """Returns the augmented `inputs` with this family's targets. Runs in float32."""
        return inputs

    @abstractmethod
    def unroll(self, inputs: Inputs) -> Outputs:
        """Runs the network, under autocast. `loss` casts floating-point outputs to float32."""

    @abstractmethod
    def terms(self, unrolled: Outputs, inputs: Inputs, scale: Tensor) -> dict[str, Part]:
        """Returns the losses of the predictions, each of which is logged as `<name>_loss`.

        Args:
            scale: `[K+1, B]` weight of each step and sample in a term's total.
        """

    def model_terms(self, unrolled: Outputs, inputs: Inputs, scale: Tensor) -> dict[str, Part]:
        """Like `terms`, for losses that supervise the transitions. They are summed last."""
        return {}

    def num_unrolled(self, batch_size: int) -> int:
        """Returns how many leading samples of a batch are unrolled beyond their root."""
        return batch_size

    def scale(self, inputs: Inputs) -> Tensor:
        """Returns the weight `[K+1, B]` of each step and sample in the total of a term."""
        per_step = step_weights(inputs, self.config.root_loss_weight)
        return per_step * (inputs.weight / len(inputs.weight))

    def loss(self, inputs: Inputs) -> Loss:
        """Unrolls the network, and returns the weighted sum of all terms.

        A sample's loss is the sum over its steps, times its importance weight. Masked entries add
        nothing, and the mean is over all samples regardless of their masks.
        """
        unrolled = _map_tensors(self.unroll(inputs), _to_float32)
        scale = self.scale(inputs)
        parts, weights = self.terms(unrolled, inputs, scale), dict(self._weights)
        metrics: dict[str, Tensor] = {}
        for name, loss in self._auxiliary.items():
            output = AuxiliaryOutput(*loss(self.network, unrolled, inputs))
            parts[name], weights[name] = to_part(name, loss, output, inputs, scale), loss.weight
            metrics |= {f"{name}_{key}": x.detach() for key, x in (output.metrics or {}).items()}
        parts |= self.model_terms(unrolled, inputs, scale)
        total = reduce(add, (weights[name] * part.total for name, part in parts.items()))
        return Loss(total, parts, _map_tensors(unrolled, _detach), metrics)

    @abstractmethod
    def priorities(self, loss: Loss, inputs: Inputs) -> Tensor:
        """Returns the new replay priorities `[B]`."""

    def metrics(self, loss: Loss, inputs: Inputs) -> dict[str, Tensor]:
        """Returns scalars on the device: masked means, without importance weights."""
        means = {f"{name}_loss": masked_mean(p.each, p.mask) for name, p in loss.parts.items()}
        return means | loss.metrics

    def finish_step(self) -> None:  # noqa: B027 (optional hook)
        """Adjusts the weights after the optimizer step. A GPU also calls it for a skipped step."""

    def warn(self, metrics: Mapping[str, float]) -> None:  # noqa: B027 (optional hook)
        """Logs the problems that the values of `metrics` show."""

    def undecayed_parameters(self) -> Collection[nn.Parameter]:
        """Returns the parameters that are exempt from weight decay, whatever their shape."""
        return ()

    def unused_parameters(self, inputs: Inputs) -> set[str]:
        """Returns the names of the parameters that are meant to get no gradient."""
        if any(loss.trains_projection for loss in self._optional):
            return set()
        return {name for name, _ in self.network.named_parameters() if name.startswith("simsiam.")}


def _to_float32(tensor: Tensor) -> Tensor:
    return tensor.float() if tensor.is_floating_point() else tensor


def _detach(tensor: Tensor) -> Tensor:
    # Not `Tensor.detach`: after a graph break, torch.compile reuses code that it compiled for that
    # argument of `_map_tensors` for other functions too.
    return tensor.detach()


def _map_tensors(outputs: Any, change: Callable[[Tensor], Tensor]) -> Any:
    """Applies `change` to a tensor, or to every tensor in nested `NamedTuple`s."""
    if isinstance(outputs, tuple):
        return type(outputs)(*(_map_tensors(each, change) for each in outputs))
    return None if outputs is None else change(outputs)
