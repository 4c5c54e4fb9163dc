"""Compares a faster evaluator with the plain modules, on roots and on one step from them."""

from collections.abc import Callable
from functools import partial
from typing import Any

import numpy as np
import numpy.typing as npt
import torch
from torch.nn.modules.batchnorm import _BatchNorm

from muzero.accel.interface import Answer, Evaluator, Rows, RowsOfActions
from muzero.accel.verification import Results, find_difference, report_mismatch
from muzero.inference.board_evaluator import BoardEvaluator
from muzero.inference.evaluators import ModuleEvaluator
from muzero.inference.masks import with_mask
from muzero.network.base import BUILTIN_PACKAGES, MuZeroNetwork, NetworkSpec
from muzero.network.structured import StructuredSpec

NUM_POSITIONS = 16
CPU = torch.device("cpu")

MakeEvaluator = Callable[[Any], Evaluator]


def evaluator_difference(network: MuZeroNetwork, make: MakeEvaluator) -> str | None:
    """Returns how an evaluator differs from the network's unfolded modules; None if it does not.

    Args:
        make: Builds the evaluator for `NUM_POSITIONS`, on the CPU and in float32. The rounding
            errors of bfloat16 would hide small edits.
    """
    plain = partial(ModuleEvaluator, device=CPU, dtype=torch.float32, folds=False)
    return find_difference(network, partial(_results, make), partial(_results, plain))


def can_fold(network: MuZeroNetwork, backend: str) -> bool:
    """Returns whether folding BatchNorm keeps a network's outputs, and reports it if not.

    A custom network decides that itself in `prepare_inference`, which `check_network` tests.
    """
    is_builtin = type(network).__module__.startswith(BUILTIN_PACKAGES)
    norms = {type(x).__name__ for x in network.modules() if isinstance(x, _BatchNorm)}
    if not (is_builtin and norms):
        return True
    fold = partial(ModuleEvaluator, device=CPU, dtype=torch.float32)
    if (difference := evaluator_difference(network, fold)) is not None:
        report_mismatch(
            f"{' or '.join(sorted(norms))} by folding it", difference, "search", backend
        )
    return difference is None


def _results(make: MakeEvaluator, network: MuZeroNetwork) -> Results:
    evaluator, spec, size = make(network), network.spec, NUM_POSITIONS
    rng = np.random.default_rng(torch.initial_seed())
    legal = rng.random((size, spec.num_actions)) < 0.5
    legal[:, 0] = True
    observation = torch.tensor(with_mask(spec, _observations(spec, rng), legal))
    actions = spec.actions.random_moves(np.ones_like(legal), rng)
    slab = torch.zeros(2 * size, *evaluator.memory_shape)

    rows = RowsOfActions(size, CPU, spec.actions) if spec.actions.is_row else Rows(size, CPU)
    rows.source[:] = rows.target[:] = np.arange(size)
    root = evaluator.initial(observation, slab, rows)
    outputs = _named("root", root)

    # A search with the rules asks only for the legal moves, which a board has another kernel for.
    logits, value = np.where(legal, root.policy_logits, -np.inf), outputs["the root's value"]
    if isinstance(evaluator, BoardEvaluator) and evaluator.skips_illegal:
        masked = evaluator.predict_legal(observation, legal)
        logits, value = masked.prior_logits, masked.value
    outputs |= {"the legal moves' logits": logits, "the value with legal moves": value}

    rows.target[:] += size
    if isinstance(rows, RowsOfActions):
        rows.action[:] = np.arange(size)
        rows.numbers.numpy()[:] = actions
    else:
        rows.action[:] = actions
    outputs |= _named("step", evaluator.recurrent(slab, rows))
    return Results(outputs | {"the latents": slab.numpy()})


def _named(kind: str, answer: Answer) -> dict[str, npt.NDArray[Any]]:
    """Copies the outputs, which the next call overwrites."""
    return {
        f"the {kind}'s {name}": x.copy() for name, x in answer._asdict().items() if x is not None
    }


def _observations(spec: NetworkSpec, rng: np.random.Generator) -> npt.NDArray[Any]:
    def draw(shape: tuple[int, ...], scale: float) -> npt.NDArray[np.float32]:
        numbers = rng.random(shape, np.float32)
        if spec.is_binary or spec.state_layout is not None:  # these compare entries exactly
            numbers = numbers.round()
        return numbers / np.float32(scale)

    if not (isinstance(spec, StructuredSpec) and spec.layout.is_packed):
        return draw((NUM_POSITIONS, *spec.observation_shape), spec.observation_scale)
    frames = [
        spec.layout.pack([draw(part.shape, part.scale) for part in spec.layout.parts])
        for _ in range(NUM_POSITIONS * spec.num_stacked_frames)
    ]
    return np.reshape(frames, (NUM_POSITIONS, -1))
