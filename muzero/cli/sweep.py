"""Failures in a multirun: the remaining runs continue, and the command fails at the end."""

import math
import sys
import traceback
from collections.abc import Callable
from pathlib import Path

from hydra.core.hydra_config import HydraConfig

from muzero.cli.command import USER_ERROR, CommandFailed, fail
from muzero.host.interrupt import INTERRUPTED
from muzero.storage.first_start import remove_empty_sweep


class Sweep:
    """Runs the jobs of a multirun and records those that fail."""

    def __init__(self) -> None:
        self._num_runs = 0
        self._failures: list[str] = []
        self._statuses: set[int] = set()
        self._folder: Path | None = None

    def run(self, job: Callable[[], float | None]) -> float | None:
        """Returns the objective of Hydra's current job, or the worst possible one if it fails."""
        hydra = HydraConfig.get()
        self._num_runs += 1
        self._folder = Path(hydra.runtime.output_dir).parent
        try:
            return job()
        except CommandFailed as failure:
            if failure.status == INTERRUPTED:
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
