"""The guides that start from an empty file run as they are written, and show their real output."""

import re
import shlex
import sys

import gymnasium
import pytest

from tests.config.typed_commands import code_blocks
from tests.manual.test_pages_run import DOCS, one_request, smoke_command  # noqa: F401
from tests.typed import type_command

MODULES = {"own_board_game.md": "pawns", "own_task.md": "ice"}
ATARI = pytest.param("atari.md", marks=pytest.mark.atari)


@pytest.fixture
def folder(page, tmp_path, monkeypatch):
    """An empty directory, apart from the file that the page has its reader write."""
    module = MODULES.get(page)
    for code in code_blocks(DOCS / page, "python"):
        (tmp_path / f"{module}.py").write_text(code, encoding="utf-8")
    monkeypatch.syspath_prepend(tmp_path)
    yield tmp_path
    if module:
        gymnasium.registry.pop(f"{module.title()}-v0", None)
        sys.modules.pop(module, None)


def lines_of(page):
    return "".join(code_blocks(DOCS / page, "")).splitlines()


@pytest.mark.medium
@pytest.mark.parametrize("page", MODULES)
def test_the_check_prints_what_the_page_shows(page, folder):
    printed = type_command(*shlex.split(lines_of(page)[0]), folder=folder).all
    for part in code_blocks(DOCS / page, "text")[0].split("...\n"):
        assert part in printed


@pytest.mark.slow
@pytest.mark.parametrize("page", [*MODULES, ATARI])
def test_commands_run_in_order_at_smoke_size(page, folder, one_request):  # noqa: F811
    printed = ""
    for line in lines_of(page):
        printed += type_command(*shlex.split(smoke_command(line)), folder=folder).all
    assert re.search(r"algorithm: muzero\b", printed)
    assert list(folder.glob("runs/*/report.html"))
    assert one_request == [200] * sum("web=true" in line for line in lines_of(page))
