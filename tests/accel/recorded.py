"""CPU substitute for a CUDA graph: replays recorded operations at the same memory addresses."""

from collections.abc import Callable
from typing import Any

import torch
from torch import Tensor
from torch.utils._python_dispatch import TorchDispatchMode


class Recorder(TorchDispatchMode):
    """Records every operation together with its input and output tensors."""

    def __init__(self) -> None:
        super().__init__()
        self.operations: list[tuple[Any, tuple[Any, ...], dict[str, Any], Any]] = []

    def __torch_dispatch__(self, operation, types, arguments=(), options=None):
        output = operation(*arguments, **(options or {}))
        self.operations.append((operation, arguments, options or {}, output))
        return output


class Recordings:
    """Provides `capture` for `GraphEvaluator`, and counts captures and replays."""

    def __init__(self) -> None:
        self.num_captures = 0
        self.num_replays = 0

    def capture(self, step: Callable[[], None]) -> Callable[[], None]:
        self.num_captures += 1
        with Recorder() as recorder:
            step()
        assert len(recorder.operations) > 5

        @torch.inference_mode()
        def replay() -> None:
            self.num_replays += 1
            for operation, arguments, options, output in recorder.operations:
                again = operation(*arguments, **options)
                # Like a real graph, write the results into the memory of the capture.
                for old, new in zip(_tensors(output), _tensors(again), strict=True):
                    if new.data_ptr() != old.data_ptr():
                        old.copy_(new)

        return replay


def _tensors(output: Any) -> list[Tensor]:
    """Return the tensors in an operation's output, which may be a sequence or a non-tensor."""
    several = output if isinstance(output, tuple | list) else [output]
    return [each for each in several if isinstance(each, Tensor)]
