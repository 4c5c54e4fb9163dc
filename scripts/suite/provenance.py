"""What a result needs in order to be traced and repeated."""

import platform
import re
import shlex
import subprocess
from pathlib import Path

from muzero.config.algorithms import algorithm_of
from muzero.config.store import CONFIG_FILE, load_config
from suite.task import Job

FIELDS = ("commit", "cpu", "algorithm", "command")


def commit() -> str | None:
    """Returns the checkout's commit, with `-dirty` if it has changes; None without Git."""
    command = ["git", "describe", "--always", "--dirty", "--abbrev=8", "--exclude=*"]
    try:
        return subprocess.check_output(command, cwd=Path(__file__).parent, text=True).strip()
    except OSError, subprocess.CalledProcessError:
        return None


def cpu() -> str:
    """Returns the CPU's model, and the instruction set that decides how results are rounded."""
    import torch

    if platform.system() == "Darwin":
        name = subprocess.check_output(["sysctl", "-n", "machdep.cpu.brand_string"], text=True)
    else:
        found = re.search(r"model name\s*:(.*)", Path("/proc/cpuinfo").read_text())
        name = found[1] if found else platform.machine()
    return f"{name.strip()} ({torch.backends.cpu.get_cpu_capability()})"


def algorithm(job: Job, run_dir: Path) -> str:
    """Returns the algorithm that the trainer chose, or the name of a baseline."""
    is_trainer = (run_dir / CONFIG_FILE).is_file()
    return algorithm_of(load_config(run_dir)).name if is_trainer else job.agent


def command(job: Job) -> str:
    """Returns the command that runs this job."""
    words = ["python", "scripts/bench_suite.py", job.task, "--agents", job.agent]
    if job.agent != "random":  # it has no seed or budget to choose
        words += ["--seeds", str(job.seed), *_budget_options(job.budget)]
    if job.episodes:
        words += ["--episodes", str(job.episodes)]
    if job.opponents:
        words += ["--opponents", *job.opponents]
    if job.overrides:
        words += ["--set", *job.overrides]
    return shlex.join(words)


def _budget_options(budget: str) -> list[str]:
    if budget == "steps":
        return []
    if budget == "time":
        return ["--budget", "time"]
    if budget.endswith("steps"):
        return ["--steps", budget.removesuffix("steps")]
    return ["--minutes", budget.removesuffix("min")]
