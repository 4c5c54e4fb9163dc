"""Decides whether a kernel may replace modules: only after it has reproduced their results.

A kernel repeats what its modules computed when it was written, so it would ignore an edit of their
source, a monkeypatch or a hook. The search and the learner therefore run both on the same inputs.
"""

import logging
import math
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from copy import deepcopy
from functools import cache
from typing import NamedTuple

import numpy as np
import numpy.typing as npt
import torch
from torch import nn
from torch.nn.modules.batchnorm import _BatchNorm

from muzero.accel.standard_layers import edited_layer
from muzero.envs.global_generators import seeded_globals

_logger = logging.getLogger(__name__)

NUM_TRIALS = 4
"""Rounding can tip a threshold, such as that of a legal move. Only an edit fails every trial."""
OUTPUT_TOLERANCE = 1e-3
"""Relative to an output's magnitude. The Toom-Cook convolution has errors of up to 1.5e-4."""
GRADIENT_TOLERANCE = 0.05
"""A gradient jumps where rounding switches a ReLU or a maximum."""
JITTER, JITTER_MARGIN = 3e-4, 3.0
"""A deep, untrained tower amplifies rounding errors. So a result may also differ by a multiple of
what this relative change of the weights does to it.
"""
NOISE = 1e-4
"""Smaller differences are ignored: in an output, and relative to the largest gradient."""


class Results(NamedTuple):
    """What a kernel has to reproduce, by name."""

    outputs: Mapping[str, npt.ArrayLike]
    gradients: Mapping[str, npt.ArrayLike] = {}


def find_difference[Network: nn.Module](
    network: Network,
    kernel: Callable[[Network], Results],
    modules: Callable[[Network], Results],
) -> str | None:
    """Returns how a kernel's results differ from the modules', or None if it reproduces them.

    Both functions get the same perturbed copy of `network`, which they must not change. The global
    generators have the same seed for both, and are restored afterwards.
    """
    for seed in range(NUM_TRIALS):
        try:
            with _seeded(seed):
                trial = deepcopy(network)
                perturb(trial)
            with _seeded(seed + NUM_TRIALS):
                expected = modules(trial)
            with _seeded(seed + NUM_TRIALS):
                found = kernel(trial)
            if not _differing(found, expected, expected):
                return None

            with _seeded(seed + 2 * NUM_TRIALS):
                _jitter(trial)
            with _seeded(seed + NUM_TRIALS):
                jittered = modules(trial)
        except Exception as error:  # an edit can break either side in any way
            return f"the comparison raised {error!r}"
        if not (differing := _differing(found, expected, jittered)):
            return None
    return f"it differs in {', '.join(differing[:3])}"


@torch.no_grad()
def perturb(network: nn.Module) -> None:
    """Changes all weights and statistics, since outputs that start at 0 would hide an edit."""
    for parameter in network.parameters():
        if parameter.is_floating_point() and parameter.numel():
            fan_in = parameter[0].numel() if parameter.dim() > 1 else 25
            noise = torch.randn(parameter.shape) * (0.5 / math.sqrt(fan_in))
            parameter.add_(noise.to(parameter.device))

    # Positive offsets keep variances valid. Rising ones give a model some trust.
    saved = network.state_dict().keys()
    for name, buffer in network.named_buffers():
        if name in saved and buffer.is_floating_point():
            fraction = torch.arange(1, buffer.numel() + 1) / buffer.numel()
            buffer.add_(0.5 * fraction.square().view(buffer.shape).to(buffer.device))

    # A tower that starts with sparse activations would otherwise output only zeros in eval mode.
    for norm in network.modules():
        if isinstance(norm, _BatchNorm) and norm.affine and norm.running_mean is not None:
            norm.bias.abs_().mul_(0.5)
            norm.running_mean.mul_(-0.5)


def report_mismatch(modules: str, difference: str, role: str, backend: str) -> None:
    """Says once that PyTorch is used instead of the kernel for `modules`.

    Args:
        role: `search` or `learner`, whose setting has the value `backend`.

    Raises:
        ValueError: `backend` is `strict`.
    """
    problem = f"the {role}'s kernel does not reproduce {modules}: {difference}"
    if backend == "strict":
        raise ValueError(
            f"{role}.backend=strict, but {problem}. Change the kernel too, or set "
            f"{role}.backend=auto to use the PyTorch modules"
        )
    _warn_once(f"{problem}. The {role} uses the PyTorch modules instead, which is slower")


def report_edited_layer(network: nn.Module, role: str, backend: str) -> None:
    """Like `report_mismatch`, if the network has a layer that no kernel is even tried for."""
    if (name := edited_layer(network)) is not None:
        layer = f"{type(network).__name__}.{name}"
        report_mismatch(layer, "that layer has a hook or was replaced", role, backend)


@cache
def _warn_once(message: str) -> None:
    _logger.warning("%s", message)


@contextmanager
def _seeded(seed: int) -> Iterator[None]:
    with seeded_globals(seed), torch.random.fork_rng(devices=[]):
        torch.default_generator.manual_seed(seed)
        yield


def _jitter(network: nn.Module) -> None:
    for parameter in network.parameters():
        if parameter.is_floating_point():
            noise = torch.randn(parameter.shape).to(parameter.device)
            parameter.detach().mul_(1.0 + JITTER * noise)


def _differing(found: Results, expected: Results, jittered: Results) -> list[str]:
    """Returns the names of the results that differ, or that only one side has."""
    floor = NOISE * max(map(_magnitude, expected.gradients.values()), default=0.0)
    limits = ("{}", OUTPUT_TOLERANCE, NOISE), ("the gradient of {}", GRADIENT_TOLERANCE, floor)
    names = []
    for ours, theirs, shaken, (label, relative, absolute) in zip(
        found, expected, jittered, limits, strict=True
    ):
        names += [label.format(name) for name in sorted(ours.keys() ^ theirs.keys())]
        for name in (each for each in theirs if each in ours):
            allowed = relative * _magnitude(theirs[name]) + absolute
            sensitivity = _distance(shaken.get(name, theirs[name]), theirs[name])
            if math.isfinite(sensitivity):
                allowed += JITTER_MARGIN * sensitivity
            if _distance(ours[name], theirs[name]) > allowed:
                names.append(label.format(name))
    return names


def _distance(first: npt.ArrayLike, second: npt.ArrayLike) -> float:
    """Returns infinity if the shapes differ, or the entries that are not finite."""
    is_finite = np.isfinite(first)
    if not np.array_equal(np.isfinite(second), is_finite):
        return math.inf
    return _magnitude(np.asarray(first)[is_finite] - np.asarray(second)[is_finite])


def _magnitude(x: npt.ArrayLike) -> float:
    """Returns the root mean square of the finite entries."""
    array = np.asarray(x, np.float64)
    finite = array[np.isfinite(array)]
    return float(np.linalg.norm(finite)) / math.sqrt(max(finite.size, 1))
