"""Runs the core tests with the lowest and newest dependency versions that are allowed.

    python scripts/check_bounds.py            # both, as `make test-bounds` does
    python scripts/check_bounds.py lowest

Each gets a temporary environment of this Python, which takes up to 8 GB.
"""

import argparse
import os
import re
import subprocess
import sys
import tempfile
import tomllib
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[1]
ENDS = ("lowest", "newest")
EXTRAS = ("hub", "onnx")
CORE_TESTS = (
    "tests/mcts/test_closed_forms.py",
    "tests/replay/test_targets.py",
    "tests/learner/test_loss.py",
    "tests/learner/test_gradient_check.py",
    "tests/checkpoint/test_parts.py",
    "tests/envs/gym/test_batched.py",
    "tests/storage/test_hub.py",
    "tests/deploy/test_policy.py",
    "tests/config/test_sources.py",
    "tests/cli/test_hydra_main.py::test_a_run_and_its_resumption",
    "tests/cli/test_hydra_main.py::test_sweep_continues_after_failed_runs_and_lists_them_at_the_end",
    "tests/cli/test_hydra_main.py::test_recipe_needs_no_package_header",
    "tests/promises/test_released_runs.py::test_an_agent_plays_as_it_did",
    "tests/promises/test_released_runs.py::test_a_run_goes_on[cartpole-22]",
    "tests/runtime/replicas/test_replicas.py::test_allreduce_has_the_loss_curve_of_one_learner",
    "tests/runtime/fleet/test_authentication.py",
    "tests/device/test_on_simulated_gpu.py::test_gpu_tests_pass[tests/device-gpu and not slow]",
)


def lower_bounds(project: dict[str, Any]) -> dict[str, str]:
    """Returns the lowest allowed version of each core dependency and of those of `EXTRAS`."""
    bounds = {}
    optional = [each for extra in EXTRAS for each in project["optional-dependencies"][extra]]
    for requirement in project["dependencies"] + optional:
        found = re.match(r"([\w-]+)>=([\w.]+)", requirement)
        if found is None:
            raise ValueError(f"pyproject.toml: {requirement} has no lower bound")
        bounds[found[1]] = found[2]
    return bounds


def check(end: str, folder: Path) -> tuple[bool, str]:
    """Returns whether the tests pass at one end of the ranges, and the versions that were used."""
    project = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    bounds = lower_bounds(project)
    _run(sys.executable, "-m", "venv", folder / "env")
    python = folder / "env" / "bin" / "python"
    wanted = [f"{name}=={lowest}" if end == "lowest" else name for name, lowest in bounds.items()]
    wanted += ["-e", f"{ROOT}[{','.join(EXTRAS)}]", "pytest", "hypothesis", "scipy"]
    _run(python, "-m", "pip", "install", "-q", "--prefer-binary", *wanted)
    report = (
        "import importlib.metadata as m, platform, sys; "
        "print('python ' + platform.python_version(), "
        "*(f'{n} {m.version(n)}' for n in sys.argv[1:]), sep=', ')"
    )
    versions = subprocess.check_output([python, "-c", report, *bounds], text=True).strip()
    print(f"{end}: {versions}", flush=True)
    # Kernels that were compiled by another numba must not be reused or overwritten.
    variables = os.environ | {"NUMBA_CACHE_DIR": str(folder / "kernels")}
    command = [str(python), "-m", "pytest", "-q", "-p", "no:cacheprovider", *CORE_TESTS]
    return subprocess.run(command, cwd=ROOT, env=variables).returncode == 0, versions


def _run(*command: str | Path) -> None:
    subprocess.run(command, check=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("end", nargs="?", choices=ENDS, help="default: both")
    chosen, results = parser.parse_args().end, {}
    for end in [chosen] if chosen else ENDS:
        with tempfile.TemporaryDirectory(prefix=f"bounds-{end}-") as folder:
            try:
                results[end] = check(end, Path(folder))
            except subprocess.CalledProcessError as error:
                results[end] = False, f"the environment could not be installed: {error}"
    for end, (passed, versions) in results.items():
        print(f"{end}: {'passed' if passed else 'FAILED'} ({versions})")
    sys.exit(0 if all(passed for passed, _ in results.values()) else 1)


if __name__ == "__main__":
    main()
