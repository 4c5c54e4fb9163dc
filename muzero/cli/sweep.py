"""Objectives and failures in a multirun, whose remaining runs continue after one has failed."""

import math
import sys
import traceback
from collections.abc import Callable
from pathlib import Path

from hydra.core.hydra_config import HydraConfig
from hydra.types import RunMode

from muzero.cli.command import USER_ERROR, CommandFailed, fail
from muzero.config.schema import Config
from muzero.host.interrupt import INTERRUPTED
from muzero.storage.first_start import remove_empty_sweep

_OPTIMIZERS = ("optuna_sweeper", "ax_sweeper", "nevergrad_sweeper")  # Hydra's plugins


class Sweep:
    """Runs the jobs of a multirun and records those that fail."""

    def __init__(self) -> None:
        self._num_runs = 0
        self._failures: list[str] = []
        self._statuses: set[int] = set()
        self._folder: Path | None = None
        self._lacks_objective = False

    def check_objective(self, config: Config) -> None:
        """Checks that a run will have an objective, if the sweeper needs one.

        Raises:
            ValueError: The run is not evaluated. This ends the whole sweep.
        """
        if _is_optimizing() and (reason := _why_not_evaluated(config)):
            self._lacks_objective = True
            raise ValueError(
                f"this sweeper optimizes the result of the last evaluation, but {reason}"
            )

    def run(self, job: Callable[[], float | None]) -> float | None:
        """Returns the objective of Hydra's current job, or the worst possible one if it fails."""
        hydra = HydraConfig.get()
        self._num_runs += 1
        self._folder = Path(hydra.runtime.output_dir).parent
        try:
            objective = job()
            if objective is None and _is_optimizing():
                fail("the run ended without an evaluation result, which this sweeper optimizes", 1)
            return objective
        except CommandFailed as failure:
            if failure.status == INTERRUPTED or self._lacks_objective:
                raise
            error: BaseException = failure
            reason, status = failure.message, failure.status
        except (Exception, SystemExit) as crash:  # an environment may call sys.exit
            traceback.print_exc()
            error, reason, status = crash, f"{type(crash).__name__}: {crash}", 1
        if not hydra.launcher._target_.endswith(".BasicLauncher"):
            # Other launchers run a copy of this object in another process, and report exceptions.
            raise RuntimeError(reason) from error
        reason = reason.replace("\n", "\n      ")
        self._failures.append(
            f"  #{hydra.job.num} {' '.join(hydra.overrides.task)}\n      {reason}"
        )
        self._statuses.add(status)
        return math.inf if "minimize" in str(hydra.sweeper.get("direction")) else -math.inf

    def finish(self) -> None:
        """Prints the failed runs and exits with an error status, if there are any."""
        if self._failures:
            self._clean_up()
            fail(self._summary(), USER_ERROR if self._statuses == {USER_ERROR} else 1)

    def abort(self) -> None:
        """Prints the runs that failed before the sweep was stopped."""
        self._clean_up()
        if self._failures:
            print(self._summary(), file=sys.stderr)

    def _clean_up(self) -> None:
        if self._folder is not None:
            remove_empty_sweep(self._folder)

    def _summary(self) -> str:
        count = f"{len(self._failures)} of {self._num_runs} runs of the sweep failed:"
        return "\n".join([count, *self._failures])


def _is_optimizing() -> bool:
    """Whether the current job belongs to a sweeper that reads objectives, such as Optuna's."""
    hydra = HydraConfig.get()
    target = hydra.sweeper._target_.lower()
    return hydra.mode == RunMode.MULTIRUN and any(name in target for name in _OPTIMIZERS)


def _why_not_evaluated(config: Config) -> str | None:
    if config.evaluation.games == 0:
        return "evaluation.games=0 turns evaluation off; set it to 1 or more"
    if not config.evaluation.opponents:
        from muzero.envs.registry import make_spec  # too slow to import for `--help`

        if make_spec(config.env).num_players > 1:
            return "evaluation.opponents is empty; name one, as in evaluation.opponents=[random]"
    return None
