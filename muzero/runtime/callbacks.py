"""Callbacks: user code that observes a training run and can stop it."""

import math
from collections.abc import Iterable, Mapping
from pathlib import Path


class Callback:
    """Base class of the `callbacks` of `muzero.train`; override the methods that you need.

    They are called in the process and thread that called `muzero.train`, also with `runtime=ray`.
    Returning False from `on_log` or `on_evaluation` saves the run and stops it, and that method is
    not called again. An exception saves the run too, and is then raised by `muzero.train`.
    """

    def on_log(self, step: int, metrics: Mapping[str, float]) -> bool | None:
        """Called with each record of `metrics.jsonl`; values that are not finite are NaN."""
        return None

    def on_evaluation(self, step: int, metrics: Mapping[str, float]) -> bool | None:
        """Called with the `evaluation/` metrics of the weights of learner step `step`.

        Training may be past `step`, because evaluations can run concurrently with it.
        """
        return None

    def on_checkpoint(self, step: int, path: Path) -> None:
        """Called when the checkpoint directory `path` is complete. It exists until this returns."""


class Callbacks:
    """Passes a run's events to its callbacks, in the order in which these were given.

    Raises:
        ValueError: One of them is not a `Callback`.
    """

    def __init__(self, callbacks: Iterable[Callback] = ()) -> None:
        is_list = isinstance(callbacks, Iterable)
        self._callbacks = list(callbacks) if is_list else []
        if not is_list or not all(isinstance(callback, Callback) for callback in self._callbacks):
            raise ValueError(
                f"callbacks={callbacks!r} must be a list of instances of muzero.Callback"
            )
        self._newest: object = None
        self._finished: set[tuple[int, str]] = set()  # callback index and method
        self.stopped_by: str | None = None
        """Class name of a callback that has asked to stop."""

    def log(self, record: Mapping[str, float | None]) -> None:
        """Reports a log record and the evaluation in it, unless it is empty or the previous one."""
        if not self._callbacks or not record or record is self._newest:
            return
        self._newest = record
        metrics = {name: math.nan if value is None else value for name, value in record.items()}
        evaluation = {name: x for name, x in metrics.items() if name.startswith("evaluation/")}
        events = [("on_log", metrics["learner_step"], metrics)]
        if (evaluated := evaluation.get("evaluation/learner_step")) is not None:
            events.append(("on_evaluation", evaluated, evaluation))
        for index, callback in enumerate(self._callbacks):
            for method, step, values in events:
                # Concurrent evaluations can still finish while the run is stopping.
                if (index, method) in self._finished:
                    continue
                answer = getattr(callback, method)(int(step), dict(values))
                if answer is not None and not answer:
                    self._finished.add((index, method))
                    self.stopped_by = type(callback).__name__

    def checkpoint(self, step: int, path: Path) -> None:
        """Reports a complete checkpoint."""
        for callback in self._callbacks:
            callback.on_checkpoint(step, path)
