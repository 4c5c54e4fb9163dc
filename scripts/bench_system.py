"""End-to-end training speed on fixed workloads: self-play, search, replay and learner together.

    python scripts/bench_system.py
    python scripts/bench_system.py --workload cartpole runtime.overlap=false
    python scripts/bench_system.py --workload tictactoe runtime=ray
    python scripts/bench_system.py --workload tictactoe --score --minutes 30
    python scripts/bench_system.py --workload cartpole --score --against sb3 --picture curves.svg

A workload is a recipe with a fixed number of learner steps. The first third, which includes filling
the replay buffer and compiling, is not measured. `wait_fraction` is the fraction of time without a
batch to train on; in a single process, that is the time of the other roles. Ages are in learner
steps. Peak memory and CPU seconds per million samples cover all processes of the run.

`--score` instead trains the unmodified recipe and reports the minutes until an evaluation reaches
the workload's score, or null if none does. `--until` sets another score; an unreachable one makes
the curves span all of `--minutes`. `--against` then runs a baseline in the interpreter
`--rival-python`; `rival_sb3.py` and `rival_lightzero.py` list their requirements. `--picture` plots
both learning curves. The last line of the output is one JSON object.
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
    """A recipe, the length of its measurement, and the score at which it counts as solved."""

    settings: tuple[str, ...]
    steps: int
    """Learner steps of a measurement."""
    metric: str
    score: float
    """Threshold for `metric`; an upper bound if `less_is_better`."""
    less_is_better: bool = False
    environment: str | None = None
    """The Gymnasium id, for baselines."""

    def is_learned(self, row: dict[str, Any]) -> bool:
        """Whether a log record reaches the score."""
        value = row.get(self.metric)
        if value is None:
            return False
        return value <= self.score if self.less_is_better else value >= self.score


WORKLOADS = {
    "tictactoe": Workload(
        ("experiment=tictactoe",), 300, "evaluation/losing_lines", 0.0, less_is_better=True
    ),
    "connect_four": Workload(
        ("experiment=connect_four_latent",), 90, "evaluation/rollout_1000/win_rate", 0.9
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
    """Monitors the CPU time and memory of this process and its descendants."""

    def __init__(self) -> None:
        super().__init__(name="meter", daemon=True)
        self._seconds: dict[int, float] = {}
        self._ended = threading.Event()
        self.memory_bytes = 0

    @property
    def cpu_seconds(self) -> float:
        """CPU seconds of all processes so far. Those that exited count as last seen."""
        return sum(self._seconds.values())

    def run(self) -> None:
        """Samples periodically until `end`."""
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
        """Takes a final sample and stops."""
        self._ended.set()
        self.join()
        self.look()


def _family() -> Iterator[psutil.Process]:
    own = psutil.Process()
    yield own
    yield from own.children(recursive=True)


def measure(workload: Workload, steps: int | None, overrides: list[str]) -> dict[str, Any]:
    """Measures a workload. Call it in a fresh process."""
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
        marks: list[tuple[int, float]] = []  # learner steps and CPU seconds, after the first third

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
        "score": f"{workload.metric} {'<' if workload.less_is_better else '>'}= {workload.score:g}",
        "minutes_to_score": None if seconds is None else round(seconds / 60.0, 2),
        "learner_step": step,
        "env_steps": env_steps,
        "curve": curve,
    }


def draw(name: str, result: dict[str, Any]) -> str | None:
    """Returns a chart of a workload's learning curve over minutes, with the baseline's if any."""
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
    parser.add_argument("overrides", nargs="*", help="config overrides for all workloads")
    parser.add_argument("--workload", choices=WORKLOADS, nargs="+", default=list(WORKLOADS))
    parser.add_argument("--steps", type=int, help="learner steps of a measurement, at least 3")
    parser.add_argument("--score", action="store_true", help="minutes to a score instead of speed")
    parser.add_argument("--until", type=float, help="target score, instead of the workload's")
    parser.add_argument("--minutes", type=float, default=60.0, help="time limit for `--score`")
    parser.add_argument(
        "--against", choices=["sb3", "lightzero"], help="baseline to compare with in `--score`"
    )
    parser.add_argument(
        "--rival-python", default=sys.executable, help="interpreter that has the baseline"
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
            f"{arguments.against} does not play {', '.join(unknown)} here; name others with "
            "--workload"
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
        # Each workload gets a new process, so that they do not affect each other.
        with ProcessPoolExecutor(1, get_context("spawn")) as process:
            if arguments.score:
                task = process.submit(
                    time_to_score, workload, arguments.minutes, arguments.overrides
                )
            else:
                task = process.submit(measure, workload, arguments.steps, arguments.overrides)
            result[name] = task.result()
        if arguments.against:
            result[name][arguments.against] = importlib.import_module("baselines").report_of(
                arguments.rival_python, f"rival_{arguments.against}.py", workload.environment,
                "--score", workload.score, "--minutes", arguments.minutes,
                *(["--clock", "wall"] if arguments.against == "sb3" else []),  # as in time_to_score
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
