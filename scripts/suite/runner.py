"""Runs each job in its own process on one thread, and saves its result as JSON."""

import json
import os
import sys
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from suite import provenance
from suite.launch import Launch, launch_here
from suite.task import Job, Result
from suite.tasks import TASKS
from suite.trial import Trial


def _conditions(job: Job) -> Result:
    """Returns what a result depends on, apart from what its path states."""
    task = TASKS[job.task]
    agent = task.agents.get(job.agent)
    return {
        "overrides": list(job.overrides),
        "episodes": job.episodes or task.episodes,
        "opponents": list(job.opponents),
        "settings": f"{task.settings} {agent}".split() if isinstance(agent, str) else None,
        "task_budget": {"steps": task.steps, "time": task.minutes}.get(job.budget),
    }


def saved_result(job: Job, directory: Path) -> Result | None:
    """Returns a job's result, or None if it has not finished. Exits if its conditions differ."""
    path = Path(f"{job.run_dir(directory)}.json")
    if not path.is_file():
        return None
    found: Result = json.loads(path.read_text())
    for name, value in _conditions(job).items():
        if found.pop(name, value) != value:  # results of earlier releases state fewer conditions
            raise SystemExit(f"{path} was measured with other {name}; use another --to")
    return found


def run_all(
    jobs: Sequence[Job], directory: Path, num_concurrent: int, launch: Launch = launch_here
) -> None:
    """Runs the jobs that have no result. An interrupted training starts from the beginning."""
    missing = [job for job in jobs if saved_result(job, directory) is None]
    pool = ThreadPoolExecutor(num_concurrent)
    try:
        list(pool.map(lambda job: _start(job, directory, launch), missing))
    finally:
        pool.shutdown(cancel_futures=True)


def _start(job: Job, directory: Path, launch: Launch) -> None:
    run_dir = job.run_dir(directory)
    run_dir.parent.mkdir(parents=True, exist_ok=True)
    print(f"running {run_dir}", flush=True)
    path = filter(None, [str(Path(__file__).parents[1]), os.environ.get("PYTHONPATH")])
    arguments = ["-m", "suite.runner", str(directory.absolute()), json.dumps(job)]
    variables = {"OMP_NUM_THREADS": "1", "PYTHONPATH": os.pathsep.join(path)}
    if not launch(arguments, variables, f"{run_dir.absolute()}.log"):
        print(f"failed: see {run_dir}.log", file=sys.stderr, flush=True)


def run(job: Job, directory: Path) -> None:
    """Runs a job in this process."""
    import torch

    from muzero.learner.device.memory import keep_freed_memory

    torch.set_num_threads(1)
    torch.set_flush_denormal(True)
    keep_freed_memory()
    task, run_dir = TASKS[job.task], job.run_dir(directory)
    agent, trial = task.agents.get(job.agent, task.random), Trial(job, task, run_dir)
    assert agent is not None
    commit = provenance.commit()  # the checkout may change during a long run
    found = trial.train(*trial.budget(), *agent.split()) if isinstance(agent, str) else agent(trial)
    found |= {
        "commit": commit,
        "cpu": provenance.cpu(),
        "algorithm": provenance.algorithm(job, run_dir),
        "command": provenance.command(job),
    }
    partial = Path(f"{run_dir}.partial")
    partial.write_text(json.dumps(found | _conditions(job)))
    partial.replace(f"{run_dir}.json")


if __name__ == "__main__":
    run(Job(*json.loads(sys.argv[2])), Path(sys.argv[1]))
