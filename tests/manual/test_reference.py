"""The reference pages agree with the code."""

import copy
import dataclasses
import itertools
import json
import re
import tomllib
from pathlib import Path

import pytest

import muzero
from muzero.config.checks.facts import Facts
from muzero.config.compose import compose
from muzero.config.environments import GymConfig
from muzero.config.schema import VARIANTS, Config
from muzero.host.version import __version__
from tests.config.messages import problems
from tests.config.typed_commands import PAGES, ROOT, commands

DOCS = ROOT / "docs"
PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
VECTOR_ACTIONS = "vector actions"
PAGES_WITH_PATHS = (
    *("methods.md", "architecture.md", "results.md"),
    *("other_results.md", "speed.md", "systems.md"),
)


def read(page: str) -> str:
    return (DOCS / page).read_text(encoding="utf-8")


def table(page: str, first_heading: str) -> list[list[str]]:
    """Returns the cells of the page's first table that starts with this column."""
    lines = read(page).partition(f"| {first_heading} |")[2].partition("\n\n")[0].splitlines()[2:]
    assert lines
    return [[cell.strip() for cell in line.strip("|").split("|")] for line in lines]


def combine(base: Config, first: Config, second: Config) -> Config:
    """Applies the changes of two configs to their base, which is faster than composing."""
    result = copy.deepcopy(first)
    for section in dataclasses.fields(Config):
        old, new = getattr(base, section.name), getattr(second, section.name)
        if type(new) is not type(old):
            setattr(result, section.name, copy.deepcopy(new))
        elif dataclasses.is_dataclass(new):
            for name in (field.name for field in dataclasses.fields(new)):
                if getattr(new, name) != getattr(old, name):
                    setattr(getattr(result, section.name), name, getattr(new, name))
    return result


def test_compatibility_table_matches_the_validator() -> None:
    base, configs, listed = compose(), {}, set()
    for name, enabled_by, excluded in table("models.md", "Option"):
        name = name.lower()
        if name == VECTOR_ACTIONS:
            configs[name] = dataclasses.replace(base, env=GymConfig(id="Pendulum-v1"))
        else:
            configs[name] = compose(enabled_by.strip("`").split())
        listed |= {(name, other) for other in excluded.lower().split(", ") if other != "none"}
    rejected = {
        pair
        for pair in itertools.product(configs, repeat=2)
        if problems(
            combine(base, configs[pair[0]], configs[pair[1]]),
            Facts(num_players=2, has_action_rows=VECTOR_ACTIONS in pair),
        )
    }
    assert listed == rejected


def test_settings_named_in_the_manual_exist() -> None:
    """Checks every `section.name=`, and bare names on the pages that consist of them."""
    known: dict[str, set[str]] = {}
    for section in dataclasses.fields(Config):
        if dataclasses.is_dataclass(section.type):
            kinds = [section.type, *VARIANTS.get(section.name, {}).values()]
            known[section.name] = {f.name for kind in kinds for f in dataclasses.fields(kind)}
    tables = ("one_player", "glossary", "methods", "models", "own_problem", "systems")
    unknown = []
    for page in PAGES:
        end = "[=`]" if page.stem in tables else "="
        pattern = rf"[` ]({'|'.join(known)})\.(\w+){end}"
        for section, name in re.findall(pattern, page.read_text(encoding="utf-8")):
            if name not in known[section]:
                unknown.append(f"{page.name}: {section}.{name}")
    assert unknown == []


def test_source_paths_in_the_method_pages_exist() -> None:
    text = "".join(map(read, PAGES_WITH_PATHS))
    paths = re.findall(r"`((?:muzero|mcts|reanalyze|scripts|tests)/(?:[\w/]+(?:\.py|/))?)`", text)
    assert len(paths) > 20
    assert [path for path in paths if not (ROOT / path).exists()] == []


def test_api_pages_cover_the_names_of_the_package() -> None:
    pages = "".join(page.read_text(encoding="utf-8") for page in DOCS.glob("api*.md"))
    documented = {name.replace(".api.", ".") for name in re.findall(r"(?m)^::: (\S+)", pages)}
    assert {f"muzero.{name}" for name in muzero.__all__} - documented == {"muzero.__version__"}


def test_commands_page_lists_every_command() -> None:
    assert {line.split()[0] for line in commands([DOCS / "commands.md"])} == set(PROJECT["scripts"])


def test_checkpoint_tables_match_a_saved_checkpoint(released: Path) -> None:
    path = max((released / "tictactoe").glob("checkpoints/*/MANIFEST.json"))
    manifest = json.loads(path.read_text(encoding="utf-8"))
    for column, names in (("Part", manifest["parts"]), ("Field", manifest)):
        cells = " ".join(row[0] for row in table("run_directory.md", column))
        assert set(re.findall(r"`(\w+)`", cells)) == set(names)


def test_contents_page_links_to_every_page() -> None:
    linked = set(re.findall(r"\]\((\w+\.md)", read("README.md")))
    assert linked == {page.name for page in DOCS.glob("*.md")} - {"README.md"}


def test_make_targets_and_extras_exist() -> None:
    targets = re.findall(r"(?m)^([a-z-]+):", (ROOT / "Makefile").read_text(encoding="utf-8"))
    for line in commands(program="make"):
        assert {word for word in line.split()[1:] if "=" not in word} <= set(targets), line
    for line in commands(program="pip install"):
        for extras in re.findall(r"\[(.+?)\]", line):
            assert set(extras.split(",")) <= set(PROJECT["optional-dependencies"]), line


@pytest.mark.parametrize("line", commands(program="python"))
def test_scripts_have_the_options_that_the_manual_uses(line: str) -> None:
    if script := re.search(r"scripts/\w+\.py", line):
        source = (ROOT / script[0]).read_text(encoding="utf-8")
        assert [
            each for each in re.findall(r" (--[\w-]+)", line) if f'"{each}"' not in source
        ] == []


def test_the_changelog_begins_with_the_version_of_the_package() -> None:
    changelog = (ROOT / "CHANGELOG.md").read_text(encoding="utf-8")
    assert re.findall(r"^## \[(\d[^]]*)\]", changelog, re.MULTILINE)[0] == __version__


def test_pages_that_the_source_names_exist() -> None:
    sources = [*(ROOT / "muzero").rglob("*.py"), *(ROOT / "conf").rglob("*.yaml")]
    text = "".join(path.read_text(encoding="utf-8") for path in sources)
    named = set(re.findall(r"docs/(\w+\.md)", text))
    assert named and named <= {page.name for page in DOCS.glob("*.md")}
