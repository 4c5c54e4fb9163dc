"""The settings reference is complete and current, links resolve, and commands parse."""

import dataclasses
import re
import subprocess
import sys
from pathlib import Path

import pytest

from muzero.config.describe import field_sentences
from muzero.config.schema import VARIANTS, Config
from tests.config.typed_commands import PAGES, ROOT, check_command, commands

SECTIONS = [
    field.type for field in dataclasses.fields(Config) if dataclasses.is_dataclass(field.type)
]


KINDS = [kind for kinds in VARIANTS.values() for kind in kinds.values()]


@pytest.mark.parametrize("schema", [*SECTIONS, *KINDS])
def test_every_setting_has_a_description(schema: type) -> None:
    sentences = field_sentences(schema)
    for field in dataclasses.fields(schema):
        assert sentences.get(field.name, "").endswith("."), f"{schema.__name__}.{field.name}"
    assert (schema.__doc__ or "").endswith(".")


def test_settings_reference_is_up_to_date() -> None:
    """If this fails, run `make config-docs`."""
    subprocess.run(
        [sys.executable, str(ROOT / "scripts" / "make_config_docs.py"), "--check"],
        check=True,
        cwd=ROOT,
    )


@pytest.mark.parametrize("page", PAGES, ids=lambda page: page.name)
def test_links_resolve(page: Path) -> None:
    """Relative links point to existing files and headings."""
    text = re.sub(r"```.*?```", "", page.read_text(encoding="utf-8"), flags=re.DOTALL)
    broken = []
    for link in re.findall(r"\]\(([^)\s]+)\)", text):
        if re.match(r"\w+:", link):
            continue
        name, _, heading = link.partition("#")
        target = page.parent / name if name else page
        if not target.exists() or (heading and heading not in headings(target)):
            broken.append(link)
    assert broken == []


def headings(page: Path) -> set[str]:
    """Returns the anchors that GitHub generates for a page's headings."""
    text = re.sub(r"```.*?```", "", page.read_text(encoding="utf-8"), flags=re.DOTALL)
    titles = re.findall(r"^#+ (.+)$", text, re.MULTILINE)
    return {re.sub(r"[^\w\- ]", "", title.lower()).replace(" ", "-") for title in titles}


@pytest.mark.parametrize("line", commands())
def test_documented_command_parses(line: str, tmp_path: Path) -> None:
    check_command(line, tmp_path)
