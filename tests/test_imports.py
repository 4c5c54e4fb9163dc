"""Import rules between packages, and modules that must not import slow libraries."""

import subprocess
import sys
import tomllib
from graphlib import TopologicalSorter
from pathlib import Path

import grimp
import pytest

ROOT = Path(__file__).resolve().parents[1]


def test_import_contracts() -> None:
    """If this fails: `lint-imports` says which import breaks which contract."""
    done = subprocess.run(
        [
            sys.executable,
            "-c",
            "from importlinter.cli import lint_imports_command as c; c(['--no-cache'])",
        ],
        cwd=ROOT,
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    assert "0 broken" in done.stdout


def test_there_are_no_import_cycles() -> None:
    """Includes imports inside functions, which Python tolerates. A CycleError names the files."""
    graph = grimp.build_graph(
        "muzero", "mcts", "reanalyze", exclude_type_checking_imports=True, cache_dir=None
    )
    imports = {name: graph.find_modules_directly_imported_by(name) for name in graph.modules}
    order = list(TopologicalSorter(imports).static_order())
    assert order.index("mcts") < order.index("muzero")


def test_reanalyze_has_no_cycles_even_in_its_annotations() -> None:
    graph = grimp.build_graph("reanalyze", cache_dir=None)
    imports = {name: graph.find_modules_directly_imported_by(name) for name in graph.modules}
    order = list(TopologicalSorter(imports).static_order())
    assert order.index("reanalyze.refresh") < order.index("reanalyze.sampled")


def test_every_package_is_in_a_layer() -> None:
    """A module that no layer names would be bound by no rule."""
    contracts = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["tool"][
        "importlinter"
    ]
    (layers,) = [
        contract["layers"] for contract in contracts["contracts"] if contract["type"] == "layers"
    ]
    named = {name.strip(" ()") for layer in layers for name in layer.replace(":", "|").split("|")}
    # A layout has parts for all layers, so other contracts bind the built-in ones.
    named |= {name for each in contracts["contracts"] for name in each.get("protected_modules", ())}
    found = {
        f"{package}.{path.stem}"
        for package in ("muzero", "muzero.layouts")
        for path in (ROOT / package.replace(".", "/")).iterdir()
        if (path.suffix == ".py" and path.stem != "__init__") or (path / "__init__.py").is_file()
    }
    assert found - {"muzero.layouts"} <= named


@pytest.mark.medium
@pytest.mark.parametrize(
    ("modules", "heavy"),
    [
        ("muzero", ["torch", "numba", "hydra"]),
        ("muzero.cli.hydra_main", ["torch", "numba", "ray", "gymnasium", "pyspiel", "numpy"]),
        ("muzero.metrics.progress", ["torch", "numba", "ray"]),
        (
            "muzero.cli.train_entry muzero.cli.evaluate.command muzero.cli.inspect "
            "muzero.cli.export muzero.cli.play muzero.cli.solve muzero.cli.check_env",
            ["torch", "numba", "ray", "gymnasium", "pyspiel"],
        ),
        ("muzero.runtime.collection", ["ray", "pyspiel", "gymnasium", "matplotlib", "tensorboard"]),
        (
            "muzero.runtime.local muzero.runtime.periodic_evaluation.worker",
            ["ray", "gymnasium", "matplotlib", "tensorboard"],
        ),
        ("muzero.runtime.fleet.actors", ["torch", "hydra", "gymnasium", "pyspiel"]),
        ("mcts", ["torch", "ray", "hydra", "gymnasium", "pyspiel"]),
    ],
)
def test_light_modules_stay_light(modules: str, heavy: list[str]) -> None:
    code = (
        "import importlib, sys\n"
        f"for module in {modules.split()}:\n"
        "    importlib.import_module(module)\n"
        f"    assert not set({heavy}) & set(sys.modules), module"
    )
    done = subprocess.run(
        [sys.executable, "-c", code], cwd=ROOT, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stderr
