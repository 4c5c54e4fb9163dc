"""Speed of whole training runs, on fixed workloads: what a machine makes of self-play, search, replay and learner together.

    python scripts/bench_system.py
    python scripts/bench_system.py --workload cartpole runtime.overlap=false
    python scripts/bench_system.py --workload tictactoe runtime=ray
    python scripts/bench_system.py --workload tictactoe --score --minutes 30
    python scripts/bench_system.py --workload cartpole --score --against sb3 --rival-python PYTHON --picture curves.svg

A workload is a recipe with a fixed number of learner steps, of which the first third,
with the filling of the replay and all compiling, does not count. `wait_fraction` is the share of time without a batch to learn from;
in one process that is the time of the other roles. Ages are in learner steps. Memory, at its highest, and CPU seconds, per million
samples learned from, are those of all processes of the run.

`--score` trains the recipe as it is instead, and tells the minutes until an evaluation reaches the workload's score, or null if none did.
With `--until` it can be one that is never reached, so that curves take up all of `--minutes`.
`--against` has a rival do the same afterwards, in an interpreter that has it: `rival_sb3.py` and `rival_lightzero.py` say what they need.
`--picture` draws both learning curves.
The last line is one JSON object.
"""

import argparse
import importlib
import json
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ProcessPoolExecutor
from multiprocessing import get_context
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
import psutil

from muzero.config.compose import compose
from muzero.host.machine import usable_cores
from muzero.metrics import read_rows
from muzero.report.charts import Line, Picture, chart
from muzero.runtime.launch import Runtime, make_runtime

_LOOK_SECONDS = 0.5


class Workload(NamedTuple):
    """A recipe, how much of it is measured, and when it has been learned."""

    settings: tuple[str, ...]
    steps: int
    """Learner steps of a measurement."""
    metric: str
    score: float
    """Of `metric`; at most that where less is better."""
    less_is_better: bool = False
    environment: str | None = None
    """Gymnasium's name for it, by which rivals know it."""

    def is_learned(self, row: dict[str, Any]) -> bool:
        """Whether a row of metrics has the score."""
        value = row.get(self.metric)
        if value is None:
            return False
        return value <= self.score if self.less_is_better else value >= self.score


WORKLOADS = {
    "tictactoe": Workload(
        ("experiment=tictactoe",), 300, "evaluation/losing_lines", 0.0, less_is_better=True
    ),
    "connect_four": Workload(
        ("experiment=connect_four",), 90, "evaluation/rollout_1000/win_rate", 0.9
    ),
    "cartpole": Workload(
        ("experiment=cartpole",), 300, "evaluation/score_mean", 475.0, environment="CartPole-v1"
    ),
    "pendulum": Workload(
        ("experiment=pendulum",), 300, "evaluation/score_mean", -200.0, environment="Pendulum-v1"
    ),
    "half_cheetah": Workload(
        ("experiment=half_cheetah",),
        300,
        "evaluation/score_mean",
        2000.0,
        environment="HalfCheetah-v5",
    ),
    "pong": Workload(
        ("experiment=pong",), 300, "evaluation/score_mean", 15.0, environment="ALE/Pong-v5"
    ),
}
FIGURES = {
    "env_steps_per_second": "selfplay/env_steps_per_second",
    "simulations_per_second": "selfplay/simulations_per_second",
    "learner_steps_per_second": "learner/steps_per_second",
    "wait_fraction": "learner/wait_fraction",
    "behaviour_age": "learner/behaviour_age",
    "target_age": "learner/target_age",
}


class Meter(threading.Thread):
    """Adds up what this process and all that it started take, while they live."""

    def __init__(self) -> None:
        super().__init__(name="meter", daemon=True)
        self._seconds: dict[int, float] = {}
        self._ended = threading.Event()
        self.memory_bytes = 0

    @property
    def cpu_seconds(self) -> float:
        """Of all processes so far, those that have ended as they were seen last."""
        return sum(self._seconds.values())

    def run(self) -> None:
        """Look from time to time, until `end`."""
        while not self._ended.wait(_LOOK_SECONDS):
            self.look()

    def look(self) -> None:
        """Read the counters."""
        memory = 0
        for process in _family():
            try:
                times = process.cpu_times()
                memory += process.memory_info().rss
            except psutil.Error:  # it has ended meanwhile
                continue
            self._seconds[process.pid] = times.user + times.system
        self.memory_bytes = max(self.memory_bytes, memory)

    def end(self) -> None:
        """Look once more, for what was taken since the last time, and then no more."""
        self._ended.set()
        self.join()
        self.look()


def _family() -> Iterator[psutil.Process]:
    own = psutil.Process()
    yield own
    yield from own.children(recursive=True)


def measure(workload: Workload, steps: int | None, overrides: list[str]) -> dict[str, Any]:
    """The figures of a workload, in a process that has done nothing else."""
    steps = steps or workload.steps
    interval = max(1, steps // 3)
    settings = [
        f"learner.num_steps={steps}",
        f"runtime.log_interval={interval}",
        f"runtime.checkpoint_interval={10 * steps}",
        "evaluation.games=0",
        "evaluation.interval=0",
    ]
    with tempfile.TemporaryDirectory() as folder:
        runtime = _make(workload, [*settings, *overrides], Path(folder))
        meter = Meter()
        marks: list[tuple[int, float]] = []  # learner steps and CPU seconds, behind the first third

        def watch() -> None:
            while runtime.learner_step < interval:
                time.sleep(0.01)
            meter.look()
            marks.append((runtime.learner_step, meter.cpu_seconds))

        watcher = threading.Thread(target=watch, daemon=True)
        watcher.start()
        meter.start()
        runtime.train()
        watcher.join()
        meter.end()
        rows = read_rows(Path(folder) / "metrics.jsonl")
    counted = [row for row in rows if (row["learner_step"] or 0) > interval] or rows[-1:]
    (first, before), last = marks[0], runtime.learner_step
    samples = max(1, last - first) * runtime.config.learner.batch_size
    return {
        **{figure: _mean(counted, metric) for figure, metric in FIGURES.items()},
        "memory_bytes": meter.memory_bytes,
        "cpu_seconds_per_million_samples": round(1e6 * (meter.cpu_seconds - before) / samples, 1),
    }


def time_to_score(workload: Workload, minutes: float, overrides: list[str]) -> dict[str, Any]:
    """Train a recipe until an evaluation has the workload's score."""
    with tempfile.TemporaryDirectory() as folder:
        runtime = _make(workload, overrides, Path(folder))
        file, start = Path(folder) / "metrics.jsonl", time.monotonic()
        found: list[tuple[float, int, int]] = []

        def watch() -> None:
            while not found and time.monotonic() - start < 60.0 * minutes:
                time.sleep(1.0)
                for row in read_rows(file) if file.exists() else []:
                    if not found and workload.is_learned(row):
                        steps = int(row["learner_step"] or 0), int(row["selfplay/env_steps"] or 0)
                        found.append((time.monotonic() - start, *steps))
            runtime.stop_after(0)

        threading.Thread(target=watch, daemon=True).start()
        runtime.train()
        curve = [
            (
                (row["time/elapsed_seconds"] or 0.0) / 60.0,
                row["selfplay/env_steps"],
                row[workload.metric],
            )
            for row in read_rows(file)
            if row.get(workload.metric) is not None
        ]
    seconds, step, env_steps = found[0] if found else (None, None, None)
    return {
        "score": f"{workload.metric} {'<=' if workload.less_is_better else '>='} {workload.score:g}",
        "minutes_to_score": None if seconds is None else round(seconds / 60.0, 2),
        "learner_step": step,
        "env_steps": env_steps,
        "curve": curve,
    }


def draw(name: str, result: dict[str, Any]) -> str | None:
    """A chart of a workload's curve beside that of its rival, if it had one, over minutes."""
    curves = {"MuZero": result["curve"]}
    curves |= {
        rival: report["curve"] for rival, report in result.items() if isinstance(report, dict)
    }
    lines = []
    for player, curve in curves.items():
        minutes, _, score = np.array(curve, float).reshape(-1, 3).T
        lines.append(Line(name=player, x=minutes, y=score))
    return chart(f"{name}: {WORKLOADS[name].metric}", lines, "minutes")


def _make(workload: Workload, overrides: list[str], folder: Path) -> Runtime:
    quiet = ["logger.progress=none", "logger.tensorboard=false"]
    groups = [part for part in overrides if "." not in part.partition("=")[0]]
    rest = [part for part in overrides if part not in groups]
    config = compose([*workload.settings, *groups, *quiet, *rest], run_dir=str(folder))
    return make_runtime(config, folder)


def _mean(rows: list[dict[str, Any]], metric: str) -> float | None:
    values = [row[metric] for row in rows if row.get(metric) is not None]
    return round(sum(values) / len(values), 4) if values else None


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("overrides", nargs="*", help="settings of all workloads")
    parser.add_argument("--workload", choices=WORKLOADS, nargs="+", default=list(WORKLOADS))
    parser.add_argument("--steps", type=int, help="learner steps of a measurement, at least 3")
    parser.add_argument("--score", action="store_true", help="minutes to a score instead of speed")
    parser.add_argument("--until", type=float, help="another score than the workload's")
    parser.add_argument("--minutes", type=float, default=60.0, help="of `--score`, at most")
    parser.add_argument("--against", choices=["sb3", "lightzero"], help="a rival, with `--score`")
    parser.add_argument(
        "--rival-python", default=sys.executable, help="interpreter that has it installed"
    )
    parser.add_argument("--picture", type=Path, help="SVG of the curves, with `--score`")
    arguments = parser.parse_args()
    if arguments.picture and not arguments.score:
        parser.error("--picture draws learning curves, so add --score")
    if arguments.until is not None and not arguments.score:
        parser.error("--until is the score to reach, so add --score")
    if arguments.against and not arguments.score:
        parser.error("--against compares the minutes to a score, so add --score")
    unknown = [name for name in arguments.workload if WORKLOADS[name].environment is None]
    if arguments.against and unknown:
        parser.error(
            f"{arguments.against} does not play {', '.join(unknown)} here; name others with --workload"
        )
    if arguments.steps is not None and arguments.steps < 3:
        parser.error(
            f"--steps is {arguments.steps}; the first third does not count, so take 3 or more"
        )
    result: dict[str, Any] = {"cores": usable_cores(), "settings": arguments.overrides}
    for name in arguments.workload:
        workload = WORKLOADS[name]
        if arguments.until is not None:
            workload = workload._replace(score=arguments.until)
        # A new process for each, so that none finds what another has left.
        with ProcessPoolExecutor(1, get_context("spawn")) as process:
            if arguments.score:
                task = process.submit(
                    time_to_score, workload, arguments.minutes, arguments.overrides
                )
            else:
                task = process.submit(measure, workload, arguments.steps, arguments.overrides)
            result[name] = task.result()
        if arguments.against:
            result[name][arguments.against] = importlib.import_module("rivals").report_of(
                arguments.rival_python, f"rival_{arguments.against}.py", workload.environment,
                "--score", workload.score, "--minutes", arguments.minutes,
            )  # fmt: skip
        print(name)
        for figure, value in result[name].items():
            print(f"{figure:>32}: {value}", flush=True)
    if arguments.picture:
        charts = [draw(name, result[name]) for name in arguments.workload]
        Picture([each for each in charts if each is not None]).save(arguments.picture)
    print(json.dumps(result))


if __name__ == "__main__":
    main()
