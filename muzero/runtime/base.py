"""What every run has, whoever does its work: checkpoints, metrics, evaluations, intervals, the live display and an end."""

import logging
from abc import ABC, abstractmethod
from pathlib import Path
from typing import Self

from muzero.checkpoint import CheckpointManager
from muzero.config.schema import Config
from muzero.host.interrupt import raise_if_interrupted
from muzero.metrics import MetricsLogger, Row
from muzero.metrics.progress import Progress
from muzero.runtime.callbacks import Callbacks
from muzero.runtime.periodic_evaluation.outcomes import Evaluations
from muzero.runtime.periodic_evaluation.worker import Evaluation
from muzero.runtime.signals import GracefulStop
from muzero.selfplay import Totals

logger = logging.getLogger(__name__)


class Runtime(ABC):
    """Trains a run to its end, or until it is asked to stop.

    A subclass does the work, a piece at a time (`_advance`); what is due between two pieces is decided here and in `_keep_house`.
    """

    evaluations: Evaluations
    """Is made by the subclass, which knows who evaluates: see `_evaluations_by`."""

    def __init__(self, config: Config, run_dir: Path) -> None:
        self.config, self.run_dir = config, run_dir
        self.checkpoints = CheckpointManager(
            run_dir / "checkpoints",
            config.runtime.checkpoints_kept,
            config.runtime.checkpoint_keep_interval,
        )
        self.metrics = MetricsLogger(run_dir, config.logger)
        self._progress: Progress | None = None
        self._stop_step: int | None = None
        self._callbacks = Callbacks()

    @property
    @abstractmethod
    def learner_step(self) -> int:
        """Learner steps done."""

    @property
    @abstractmethod
    def last_step(self) -> int:
        """The learner step at which training ends, as it looks now."""

    @property
    @abstractmethod
    def totals(self) -> Totals:
        """What self-play has done since the start of the run."""

    def stop_after(self, learner_step: int) -> None:
        """Save and end at about this learner step, as if a signal came then."""
        self._stop_step = learner_step

    def train(self, callbacks: Callbacks | None = None) -> dict[str, float]:
        """Train until `learner.num_steps`, or until a signal or a callback asks for the end; returns the last evaluation's metrics.

        Either way the run is saved. A KeyboardInterrupt (second signal) ends at once without saving.

        Raises:
            TrainingDiverged: See `Learner`.
            CheckpointError: The last checkpoint cannot be written.
        """
        raise_if_interrupted()
        self._callbacks = callbacks or Callbacks()
        self.checkpoints.on_written = self._callbacks.checkpoint
        config = self.config
        progress = Progress(
            config.logger, total_steps=config.learner.num_steps, title=str(self.run_dir)
        )
        with self, progress, GracefulStop(progress.message) as stop:
            self._progress = progress
            self._begin()
            while self._is_learning and not stop.requested:
                before = self.learner_step
                self._advance()
                if self.learner_step > before:
                    self._keep_house(before)
                progress.tick(self.learner_step, self.totals.env_steps)
                self.checkpoints.announce()
                if self._callbacks.stopped_by is not None and self._is_learning:
                    stop.request(f"{self._callbacks.stopped_by} asked to stop: saving")
                if self._stop_step is not None and self.learner_step >= self._stop_step:
                    stop.request(f"stopping after learner step {self.learner_step}")
            self._end(stop)
        return self.evaluations.newest

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *error: object) -> None:
        self.close()

    @abstractmethod
    def close(self) -> None:
        """Free what the run holds; a background save is finished first."""

    @property
    @abstractmethod
    def _is_learning(self) -> bool:
        """Whether there are learner steps to come."""

    @abstractmethod
    def _begin(self) -> None:
        """Do what comes before the first piece of work."""

    @abstractmethod
    def _advance(self) -> None:
        """Do a piece of work; any number of learner steps may come of it."""

    @abstractmethod
    def _keep_house(self, before: int) -> None:
        """Judge, log, evaluate and save where the learner steps since `before` have crossed an interval."""

    @abstractmethod
    def _end(self, stop: GracefulStop) -> None:
        """Evaluate what training has come to, unless `stop` is requested, and save it."""

    def _crossed(self, interval: int, before: int) -> bool:
        """Whether the learner steps since `before` have crossed a multiple of `interval`; 0 is never."""
        return interval > 0 and self.learner_step // interval > before // interval

    def _evaluations_by(self, evaluation: Evaluation | None) -> Evaluations:
        """The run's evaluations by whoever does them; None if nothing is to be evaluated."""
        return Evaluations(
            self.config.evaluation,
            self.run_dir.resolve(),
            self.checkpoints,
            self.metrics,
            self._say,
            evaluation,
        )

    def _show(self, row: Row, *, force: bool) -> None:
        """Bring the live display and the callbacks up to the newest row."""
        self._callbacks.log(row)
        if self._progress is not None:
            self._progress.total_steps = self.last_step
            self._progress.update(row, force=force)

    def _say(self, text: str, level: int = logging.INFO) -> None:
        logger.log(level, "%s", text)  # the console's handler prints above the live display
