"""Kills a fleet's search workers in turn, prints its memory before each kill, and then resumes it.

The default task sleeps, so that a long run takes little CPU time. Further arguments are settings.
"""

import argparse
import json
import os
import signal
import tempfile
import threading
from contextlib import suppress
from pathlib import Path

import psutil

import muzero
from muzero.config.store import load_config
from muzero.runtime.fleet.supervisor import FleetRuntime
from muzero.runtime.players import open_checkpoint

NUM_WORKERS = 2
COMMAND = (
    "experiment=cartpole env.id=simulator.slow_env:Slow-v0 runtime=ray reanalyze=on "
    f"runtime.num_workers={NUM_WORKERS} selfplay.num_games=16 search.num_simulations=2 "
    "replay.capacity=5000 replay.min_size=200 replay.samples_per_insert=2 learner.batch_size=32 "
    "evaluation.games=0 logger.progress=none"
)


def megabytes() -> int:
    """Returns the proportional set size of this process and all of its descendants."""
    own = psutil.Process()
    total = 0
    for process in (own, *own.children(recursive=True)):
        with suppress(psutil.Error):  # it has ended meanwhile
            total += process.memory_full_info().pss
    return total // 10**6


def kill_workers(runtime: FleetRuntime, count: int, seconds: float, ended: threading.Event) -> None:
    """Kills a worker `count` times, and then stops the run."""
    for number in range(count):
        if ended.wait(seconds):
            return
        actor = runtime.actors.get("search worker", number % NUM_WORKERS)
        record = {"learner_step": runtime.learner_step, "env_steps": runtime.totals.env_steps}
        print(json.dumps(record | {"megabytes": megabytes(), "killed": bool(actor)}), flush=True)
        if actor is not None:
            os.kill(actor.process_id, signal.SIGKILL)
    runtime.stop_after(runtime.learner_step + 1)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("settings", nargs="*")
    parser.add_argument("--kills", type=int, default=12)
    parser.add_argument("--seconds", type=float, default=300.0, help="before each kill")
    arguments = parser.parse_args()
    paths = [str(Path(__file__).parent), os.environ.get("PYTHONPATH")]
    os.environ["PYTHONPATH"] = os.pathsep.join(filter(None, paths))

    with tempfile.TemporaryDirectory() as directory:
        folder = Path(directory, "run")
        first = "learner.num_steps=1", f"run_dir={folder}"
        muzero.train(*COMMAND.split(), *arguments.settings, *first)

        config = load_config(folder, [f"learner.num_steps={10**9}"])
        runtime = FleetRuntime(config, folder, open_checkpoint(folder))
        ended = threading.Event()
        schedule = runtime, arguments.kills, arguments.seconds, ended
        threading.Thread(target=kill_workers, args=schedule, daemon=True).start()
        try:
            runtime.train()
        finally:
            ended.set()

        run = muzero.train(f"resume={folder}", f"learner.num_steps={runtime.learner_step + 50}")
        steps = [runtime.learner_step, int(run.metrics["learner_step"][-1])]
        print(json.dumps({"resumed_from_to": steps}))


if __name__ == "__main__":
    main()
