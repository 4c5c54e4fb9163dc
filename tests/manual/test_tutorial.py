"""The tutorial runs as it is written, and its claims hold."""

import shlex
import shutil
import sys

import gymnasium
import pytest

from tests.config.typed_commands import ROOT, code_blocks
from tests.manual.test_pages_run import pytestmark  # noqa: F401
from tests.typed import type_command

PAGE = ROOT / "docs/tutorial.md"


@pytest.fixture
def folder(tmp_path, monkeypatch):
    shutil.copy(ROOT / "examples/warehouse.py", tmp_path)
    monkeypatch.syspath_prepend(tmp_path)
    yield tmp_path
    gymnasium.registry.pop("Warehouse-v0", None)
    sys.modules.pop("warehouse", None)


def test_tutorial_trains_an_agent_that_gains_from_planning(folder):
    results = {"muzero-train": [], "muzero-evaluate": []}
    for line in "".join(code_blocks(PAGE, "")).splitlines():
        program, *arguments = shlex.split(line)
        printed = type_command(program, *arguments, folder=folder)
        if program in results and "--dry-run" not in arguments:
            results[program].append(printed.result)
    with_search, without = (each["mean"] for each in results["muzero-evaluate"])
    assert with_search > max(9.0, without)
    for name in ("local", "ray"):
        assert "data:image/png" in (folder / "runs" / name / "report.html").read_text(
            encoding="utf-8"
        )
