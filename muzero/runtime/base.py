"""The life cycle that all runtimes share: checkpoints, metrics, evaluation and stopping."""

import logging
import math
import time
from abc import ABC, abstractmethod
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Self

from muzero.checkpoint import CheckpointManager
from muzero.config.dynamics import stop_copying, use_dynamics
from muzero.config.schema import Config
from muzero.config.store import CONFIG_FILE, save_changes
from muzero.envs.copy_failures import fallback_warning
from muzero.envs.interface import training_minutes
from muzero.host.interrupt import raise_if_interrupted
from muzero.metrics import MetricsLogger, Row
from muzero.metrics.progress import Progress
from muzero.report.history import History
from muzero.report.verdict import verdict
from muzero.runtime.callbacks import Callbacks
from muzero.runtime.intervals import Intervals, is_overdue
from muzero.runtime.model_judge import ModelJudge
from muzero.runtime.periodic_evaluation.model_match import play_model_match
from muzero.runtime.periodic_evaluation.outcomes import Evaluations
from muzero.runtime.periodic_evaluation.run_off import run_off
from muzero.runtime.periodic_evaluation.search_choice import choose_search
from muzero.runtime.periodic_evaluation.strength import measure_strength
from muzero.runtime.periodic_evaluation.worker import Evaluation
from muzero.runtime.revision import Revision, revise
from muzero.runtime.signals import GracefulStop
from muzero.runtime.stages import work_done
from muzero.selfplay import Totals

logger = logging.getLogger(__name__)


class Runtime(ABC):
    """Trains until the last step, or until it is asked to stop.

    A subclass does the work in small chunks (`_advance`). Between chunks, this class handles stop
    requests and calls `_run_periodic_tasks`.
    """

    evaluations: Evaluations
    """Created by the subclass, which decides where evaluation runs; see `_make_evaluations`."""

    def __init__(self, config: Config, run_dir: Path) -> None:
        self.config, self.run_dir = config, run_dir
        self.checkpoints = CheckpointManager(
            run_dir / "checkpoints",
            config.runtime.checkpoints_kept,
            config.runtime.checkpoint_keep_interval,
        )
        self.metrics = MetricsLogger(run_dir, config.logger)
        self.model_judge = ModelJudge(config, run_dir, self.metrics)
        self._copy_failure: str | None = None
        """Why copies of the game have failed, once self-play has reported that."""
        self._intervals = Intervals(config)
        self._progress: Progress | None = None
        self._stop_step: int | None = None
        self.stage_end = math.inf
        """The work after which the run saves and stops, so that its next stage can be built."""
        self.has_ended_stage = False
        """Whether `train` has returned for that reason, and for no other."""
        self._callbacks = Callbacks()
        # A runtime that Python code built may have no saved config.
        self._has_saved_config = (run_dir / CONFIG_FILE).is_file()

    @property
    @abstractmethod
    def learner_step(self) -> int:
        """Number of completed learner steps."""

    @property
    @abstractmethod
    def last_step(self) -> int:
        """Current estimate of the learner step at which training ends."""

    @property
    @abstractmethod
    def totals(self) -> Totals:
        """Self-play counters since the start of the run."""

    def stop_after(self, learner_step: int) -> None:
        """Saves and stops at about this learner step, as if a signal arrived then."""
        self._stop_step = learner_step

    def train(self, callbacks: Callbacks | None = None) -> dict[str, float]:
        """Trains until `learner.num_steps`, or until a signal or a callback stops the run.

        The run is saved in either case, and before an error is raised unless that has damaged the
        learner. A second signal raises KeyboardInterrupt, which ends it immediately without saving.

        Returns:
            The metrics of the last evaluation.

        Raises:
            TrainingDiverged: Too many consecutive learner steps had a non-finite loss.
            CheckpointError: The last checkpoint cannot be written.
        """
        raise_if_interrupted()
        self._callbacks = callbacks or Callbacks()
        self.checkpoints.on_written = self._callbacks.checkpoint
        config = self.config
        progress = Progress(
            config.logger, config.learner.num_steps, str(self.run_dir), time_limit=self._time_limit
        )
        with self, progress, GracefulStop(progress.message) as stop:
            self._progress = progress
            try:
                self._loop(progress, stop)
            except Exception, SystemExit:  # custom code may call `sys.exit`
                self._rescue()
                raise
        self.has_ended_stage &= not stop.has_signal
        if not stop.requested:
            comparison = run_off(config, self.checkpoints, self.evaluations, self.learner_step)
            choose_search(config, self.run_dir, self.learner_step)
            if play_model_match(config, self.run_dir, self.totals.games):
                measure_strength(config, self.run_dir)
            table = History.of(self.run_dir).table()
            self._log(verdict(config, table, comparison, self.run_dir))
        return self.evaluations.newest

    def _loop(self, progress: Progress, stop: GracefulStop) -> None:
        self.model_judge.begin(self.learner_step)
        self._begin()
        while self._is_learning and not stop.requested:
            before = self.learner_step
            self._advance()
            self._revise_guesses()
            self._give_up_failed_copies()
            self._judge_model()
            self._update_intervals(before)
            progress.seconds_left = self._seconds_left
            if self.learner_step > before:
                self._run_periodic_tasks(before)
            if self._is_learning and self._is_save_overdue:
                self._save_interim()
            progress.tick(self.learner_step, self.totals.env_steps)
            self.checkpoints.announce()
            if self._callbacks.stopped_by is not None and self._is_learning:
                stop.request(f"{self._callbacks.stopped_by} asked to stop: saving")
            if self._stop_step is not None and self.learner_step >= self._stop_step:
                stop.request(f"stopping after learner step {self.learner_step}")
            if self.learner_step > before and not stop.requested and self._is_stage_over:
                self.has_ended_stage = True
                stop.request(f"stage {self.config.growth.stage} has ended: saving")
        self._end(stop)
        self._revise_guesses()

    @property
    def _is_stage_over(self) -> bool:
        if self.stage_end == math.inf or not self._is_learning:
            return False
        done = work_done(self.config, self._seconds_used, self.learner_step, self.totals.env_steps)
        return done >= self.stage_end

    @property
    def _time_limit(self) -> float | None:
        """The seconds that the run may train for."""
        minutes = training_minutes(self.config)
        return None if minutes is None else 60.0 * minutes

    @property
    def _seconds_used(self) -> float:
        """Of the time limit. It is 0 without one, and until a fleet's learner has reported."""
        limit, left = self._time_limit, self._seconds_left
        return 0.0 if limit is None or left is None else limit - left

    def _budget_used(self, step: int) -> float:
        """Returns the fraction of the time limit that has passed, or else that of the steps."""
        if limit := self._time_limit:
            return self._seconds_used / limit
        return step / max(self.config.learner.num_steps, 1)

    def _rescue(self) -> None:
        """Saves the run after an error. Further errors are logged, so that they do not hide it."""
        callbacks, self._callbacks = self._callbacks, Callbacks()

        def announce(step: int, path: Path) -> None:
            with self._logging_errors("A callback has failed"):
                callbacks.checkpoint(step, path)

        self.checkpoints.on_written = announce
        # Without a checkpoint, the corrected command can use the same directory.
        if self.learner_step > 0:
            with self._logging_errors(f"Learner step {self.learner_step} was not saved"):
                self._save_after_error()

    @contextmanager
    def _logging_errors(self, what: str) -> Iterator[None]:
        try:
            yield
        except (Exception, SystemExit) as error:
            self._log(f"{what}: {error}", logging.ERROR)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        if kind is None:
            self.close()
            return
        # An environment that has failed may also fail to close.
        with self._logging_errors("The run was not closed properly"):
            self.close()

    @abstractmethod
    def close(self) -> None:
        """Releases the run's resources, after finishing any background save."""

    @property
    @abstractmethod
    def _is_learning(self) -> bool:
        """Whether any learner steps remain."""

    @property
    @abstractmethod
    def _seconds_left(self) -> float | None:
        """What remains of `runtime.minutes`."""

    @property
    def _is_saving(self) -> bool:
        return self.checkpoints.is_writing

    @property
    def _is_save_overdue(self) -> bool:
        age = time.monotonic() - self.checkpoints.began_at
        is_due = is_overdue(self.config.runtime, age, self.checkpoints.write_seconds)
        return is_due and not self._is_saving

    def _update_intervals(self, before: int) -> None:
        self._intervals.update(
            before,
            self.learner_step,
            is_saving=self._is_saving,
            # A fleet's evaluation begins when its checkpoint has been collected.
            is_evaluating=self._is_saving or bool(self.evaluations.due),
        )

    @abstractmethod
    def _begin(self) -> None:
        """Runs once before the first chunk of work."""

    @abstractmethod
    def _advance(self) -> None:
        """Does one chunk of work, which may include any number of learner steps."""

    @abstractmethod
    def _run_periodic_tasks(self, before: int) -> None:
        """Runs the gatekeeping, logging, evaluation and saving due since learner step `before`."""

    @abstractmethod
    def _end(self, stop: GracefulStop) -> None:
        """Evaluates the final weights unless a stop was requested, and saves the run."""

    @abstractmethod
    def _save_interim(self) -> None:
        """Starts an interim checkpoint, which must not change the course of training."""

    @abstractmethod
    def _save_after_error(self) -> None:
        """Saves an interim checkpoint of what is still consistent, and waits for it.

        Raises:
            CheckpointError: The learner is damaged or lost, or the checkpoint cannot be written.
        """

    @abstractmethod
    def _rebuild_searches(self) -> None:
        """Makes self-play, reanalyze and gatekeeping use the revised depth and dynamics."""

    def _revise_guesses(self) -> None:
        """Applies and saves the settings that follow from what self-play has refuted."""
        config = self.config
        depth = config.search.max_depth
        if not (warnings := revise(config, self.totals)):
            return
        self._save_revision()
        for warning in warnings:
            self._log(warning, logging.WARNING)
        if config.search.max_depth != depth:
            self._rebuild_searches()

    def _give_up_failed_copies(self) -> None:
        """Continues with only the learned model if a copy of the game has failed in self-play."""
        if self._copy_failure is None or not self.config.search.switches_dynamics:
            return
        stop_copying(self.config.search)
        self.model_judge.begin(self.learner_step)
        self._save_revision()
        change = f"From learner step {self.learner_step:,}, the run uses only the learned model"
        self._log(fallback_warning(self._copy_failure, change), logging.WARNING)
        self._rebuild_searches()

    def _judge_model(self) -> None:
        """Switches between the rules and the learned model if the measurements call for that."""
        if change := self.model_judge.update(self.totals, self.learner_step):
            use_dynamics(self.config.search, change.dynamics)
            self._save_revision()
            self._log(str(change))
            self._rebuild_searches()
        self.model_judge.note_use(self.learner_step)

    def _save_revision(self) -> None:
        self.evaluations.revision = Revision.of(self.config)
        if self._has_saved_config:
            save_changes(self.config, self.run_dir, self.learner_step)

    def _crossed(self, interval: int, before: int) -> bool:
        """Whether a multiple of `interval` was passed since step `before`; False if it is 0."""
        return interval > 0 and self.learner_step // interval > before // interval

    def _make_evaluations(self, evaluation: Evaluation | None) -> Evaluations:
        """Returns the tracker of the run's evaluations; `evaluation` is None if there are none."""
        return Evaluations(
            self.config.evaluation,
            self.run_dir.resolve(),
            self.checkpoints,
            self.metrics,
            self._log,
            evaluation,
            self._budget_used,
        )

    def _show(self, row: Row, *, force: bool) -> None:
        """Passes the latest log record to the callbacks and the live display."""
        self._callbacks.log(row)
        if self._progress is not None:
            self._progress.update(row, force=force)

    def _log(self, text: str, level: int = logging.INFO) -> None:
        logger.log(level, "%s", text)  # the console's handler prints above the live display
