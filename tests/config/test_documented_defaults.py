"""Each default in the reference is what a new run gets, unless it is marked as automatic."""

import importlib
import re

import pytest

from muzero.cli.arguments import show
from muzero.config.checks.single import settings
from muzero.config.compose import compose
from muzero.config.schema import Config
from muzero.config.tiers import all_settings, tier_of
from muzero.train.resolve.order import complete
from tests.config.typed_commands import ROOT
from tests.train.commands import adapted

AUTOMATIC = ", *automatic*"
_ROW = re.compile(r"(?m)^\| `([\w.]+)` \| \**(?:core|advanced|experimental)\** \| .+? \| (.+?) \|")


@pytest.fixture(scope="module")
def page() -> str:
    with pytest.MonkeyPatch.context() as patch:
        patch.syspath_prepend(ROOT / "scripts")
        return importlib.import_module("make_config_docs").page()


def documented(page: str, config: Config) -> dict[str, str]:
    """Returns the default cells that apply to the config's kinds. A kind's own row comes last."""
    cells = {}
    for part in re.split(r"(?m)^#+ ", page):
        variant = re.match(r"(\w+): (\w+)\n", part)
        if variant is None or getattr(config, variant[1]).kind == variant[2]:
            cells.update(_ROW.findall(part))
    return cells


def misdocumented(page: str, config: Config) -> dict[str, tuple[str, str]]:
    """Returns the documented and the actual value of each setting with a wrong fixed default."""
    cells = documented(page, config)
    assert len(cells) > 150
    fixed = {
        name: cell
        for name, cell in cells.items()
        if cell != "required" and AUTOMATIC not in cell and "${" not in cell
    }
    actual = {name: f"`{show(value)}`" for name, value, _ in settings(config)}
    return {name: (cell, actual[name]) for name, cell in fixed.items() if cell != actual[name]}


@pytest.mark.parametrize(
    "command",
    [
        "env=gym env.id=Acrobot-v1 runtime=ray",
        "env=atari env.game=pong",
        "env=open_spiel env.game=hex network=custom network.target=my_nets:Net",
    ],
)
def test_files_give_the_documented_defaults(page: str, command: str) -> None:
    assert misdocumented(page, compose(command.split())) == {}


@pytest.mark.medium
@pytest.mark.parametrize(
    "command",
    [
        "env=open_spiel env.game=tic_tac_toe",
        "env=open_spiel env.game=kuhn_poker",
        "env=gym env.id=CartPole-v1",
        "env=gym env.id=Pendulum-v1 algorithm=latent",
        "env=gym env.id=examples.warehouse:Warehouse-v0",
    ],
)
def test_new_run_gets_the_documented_defaults(page: str, command: str) -> None:
    """If this fails after you added a choice, see `scripts/manual/defaults.py`."""
    assert misdocumented(page, complete(adapted(*command.split()))) == {}


def test_reference_omits_exactly_the_internal_settings(page: str) -> None:
    internal = {name for name in all_settings() if tier_of(name) == "internal"}
    assert set(all_settings()) - dict(_ROW.findall(page)).keys() == internal
    assert [name for name in internal if f"`{name}`" in page] == []


def test_reference_shows_the_values_of_files_and_marks_only_choices(page: str) -> None:
    cells = documented(page, compose(["env=gym", "env.id=Acrobot-v1"]))
    assert cells["network.norm"] == f"`batch`{AUTOMATIC}"  # counts have none
    assert cells["env.structured_observations"] == "`true`"
    assert cells["learner.cuda_graph"] == "`null`"
    assert cells["search.pb_c_init"] == "`1.25`"
    assert cells["search.device"] == f"`auto`{AUTOMATIC}"
    assert cells["learner.learning_rate"] == f"`0.001`{AUTOMATIC}"
