"""Turns a GPU's out-of-memory error into a message that names the settings to change."""

from collections.abc import Iterator
from contextlib import contextmanager

import torch

LEARNER_ADVICE = (
    "in the learner: lower learner.batch_size or learner.num_unroll_steps, or set "
    "learner.bfloat16=true, learner.frames_on_device=false or learner.cuda_graph=false"
)
SEARCH_ADVICE = (
    "in a search: lower selfplay.num_games, reanalyze.batch_size, evaluation.games or "
    "search.num_simulations, or set search.bfloat16=true or search.device=cpu"
)


@contextmanager
def explain_out_of_memory(advice: str) -> Iterator[None]:
    """Context manager or decorator that raises a ValueError with `advice` if the GPU is full."""
    try:
        yield
    except torch.OutOfMemoryError as error:
        raise ValueError(f"the GPU ran out of memory {advice}. PyTorch reports: {error}") from error
