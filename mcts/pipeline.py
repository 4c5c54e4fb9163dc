"""Pipelined search: one half of a batch does tree work while the other runs its network.

Kernels and networks release the GIL, so two threads keep two cores busy, or one core and a GPU.
Rows are independent, so each half gets exactly the results it would get on its own. The first half
has `ceil(B / 2)` of the `B` rows.
"""

import threading
from collections.abc import Callable
from dataclasses import fields
from typing import Any

import numpy as np
import numpy.typing as npt

from mcts.base import BoolArray, FloatArray, KeptSubtrees, Model, RootOutput, SearchOutput
from mcts.policies import SearchSettings
from mcts.search import Search


class Stopped(Exception):
    """Raised to abort one half after the other half has failed."""


def split_rows(num_rows: int) -> int:
    """Return the size of the first half. The second half is empty if there is only one row."""
    return (num_rows + 1) // 2


def call_both[First, Second](
    first: Callable[[threading.Event], First], second: Callable[[threading.Event], Second]
) -> tuple[First, Second]:
    """Call two functions concurrently and return both results.

    `second` runs in a new thread, which is joined before this function returns or raises. Both
    functions receive an event that is set on a failure or interrupt; they should then raise
    `Stopped` promptly. The first failure is re-raised.
    """
    stop = threading.Event()
    failures: list[BaseException] = []
    answers: list[Second] = []

    def call_second() -> None:
        try:
            answers.append(second(stop))
        except BaseException as failure:
            failures.append(failure)
            stop.set()

    thread = threading.Thread(target=call_second, name="mcts-half")
    thread.start()
    try:
        answer = first(stop)
        thread.join()
    except BaseException as failure:
        failures.append(failure)
        stop.set()
        thread.join()
    if failures:
        raise failures[0]
    return answer, answers[0]


def run_pipelined(
    searches: tuple[Search, Search],
    models: tuple[Model, Model],
    root: RootOutput,
    legal: BoolArray,
    noise: FloatArray | None = None,
    **options: Any,
) -> SearchOutput:
    """Like `mcts.run`, but search the two halves of the batch concurrently.

    Args:
        searches: One per half, with capacity for `ceil(B / 2)` and `floor(B / 2)` rows.
        models: One per half, each holding that half's hidden states. Row 0 of the second model is
            row `ceil(B / 2)` of the batch.
        root: Model predictions for all `B` roots.
        legal: `[B, A]` mask of legal actions.
        noise: `[B, A]` root noise, or None for no noise.
        **options: Keyword arguments for `Search.begin`, covering all `B` rows.

    Raises:
        Exception: Whatever either half raised, once both have stopped. Both searches must then be
            restarted.
    """
    first = split_rows(len(legal))
    halves = [slice(0, first), slice(first, len(legal))]

    def search_half(half: int, stop: threading.Event) -> SearchOutput:
        rows, search, model = halves[half], searches[half], models[half]
        search.begin(
            RootOutput(root.prior_logits[rows], root.value[rows]),
            legal[rows],
            None if noise is None else noise[rows],
            **{name: _part(option, rows) for name, option in options.items()},
        )
        while (selection := search.select()) is not None:
            if stop.is_set():
                raise Stopped
            search.update(model.recurrent(selection))
        return search.result()

    if first == len(legal):
        return search_half(0, threading.Event())
    outputs = call_both(lambda stop: search_half(0, stop), lambda stop: search_half(1, stop))
    return SearchOutput(
        **{
            field.name: np.concatenate([getattr(output, field.name) for output in outputs])
            for field in fields(SearchOutput)
        }
    )


def _part(option: Any, rows: slice) -> Any:
    """Slice a per-row option; return any other option unchanged."""
    return option[rows] if isinstance(option, np.ndarray) else option


class SearchPair:
    """Two searches that split a batch of up to `batch_size` rows (at least 2).

    Pipelined self-play uses this in place of a single `Search`.
    """

    def __init__(
        self, settings: SearchSettings, *, batch_size: int, num_actions: int, num_threads: int = 1
    ) -> None:
        if batch_size < 2:
            raise ValueError(f"batch_size={batch_size}: two halves need at least 2 rows")
        self.settings, self.batch_size = settings, batch_size
        self._num_kept = 0
        first = split_rows(batch_size)
        self.halves = (
            Search(settings, batch_size=first, num_actions=num_actions, num_threads=num_threads),
            Search(
                settings,
                batch_size=batch_size - first,
                num_actions=num_actions,
                num_threads=num_threads,
            ),
        )

    def keep_subtrees(
        self,
        actions: npt.NDArray[np.integer],
        outcomes: npt.NDArray[np.integer] | None = None,
    ) -> KeptSubtrees:
        """Apply `Search.keep_subtrees` to both halves and concatenate the results."""
        arguments = [self._parts(part) for part in (actions, outcomes) if part is not None]
        kept = [
            half.keep_subtrees(*parts)
            for half, *parts in zip(self.halves, *arguments, strict=False)
        ]
        self._num_kept = len(kept)
        return KeptSubtrees(
            np.concatenate([each.source for each in kept]),
            np.concatenate([each.num_nodes for each in kept]),
        )

    def kept_state(self) -> dict[str, npt.NDArray[Any]]:
        """Return the arrays that `Search.kept_state` would return for the whole batch."""
        states = [half.kept_state() for half in self.halves[: self._num_kept]]
        return {name: np.concatenate([state[name] for state in states]) for name in states[0]}

    def restore_kept(self, arrays: dict[str, npt.NDArray[Any]]) -> None:
        """Restore trees saved by the `kept_state` of a pair or of a single `Search`."""
        by_row = self._parts(arrays["num_nodes"])
        first = 0
        start = 0
        for half, num_nodes in zip(self.halves, by_row, strict=False):
            rows = slice(start, start + len(num_nodes))
            nodes = slice(first, first + int(num_nodes.sum()))
            half.restore_kept(
                {
                    name: array[rows if name == "num_nodes" else nodes]
                    for name, array in arrays.items()
                }
            )
            start, first = rows.stop, nodes.stop
        self._num_kept = len(by_row)

    @staticmethod
    def _parts(by_row: npt.NDArray[Any]) -> list[npt.NDArray[Any]]:
        """Split a per-row array into halves. A single row gives only one part."""
        first = split_rows(len(by_row))
        return [part for part in (by_row[:first], by_row[first:]) if len(part) > 0]
