"""Measures a run's time to its first learner step, and its peak memory next to the estimate.

Example:
    python scripts/bench_memory.py env=open_spiel env.game=chess
"""

import argparse
import json
import resource
import tempfile
import time

import muzero
from muzero.config.store import load_config
from muzero.runtime.assembly.components import Builder
from muzero.runtime.memory import memory_need

ONE_PROCESS = "runtime.overlap=false", "runtime.device=cpu", "evaluation.games=0"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("settings", nargs="+")
    settings = parser.parse_args().settings
    with tempfile.TemporaryDirectory() as directory:
        run = muzero.train(
            *settings, *ONE_PROCESS, "learner.num_steps=1", f"run_dir={directory}/run"
        )
        seconds = time.process_time()
        peak = 1024 * resource.getrusage(resource.RUSAGE_SELF).ru_maxrss  # KiB on Linux
        need = memory_need(Builder.of(load_config(run.folder)))
    megabytes = {
        "games_mb": need.games,
        "estimate_mb": need.total + need.processes,
        "peak_mb": peak,
    }
    found = {name: round(size / 1e6) for name, size in megabytes.items()}
    print(json.dumps(found | {"cpu_seconds": round(seconds)}))


if __name__ == "__main__":
    main()
