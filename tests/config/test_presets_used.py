"""A network preset that the manual does not list exists only because something selects it."""

import re

from muzero.config.store import config_groups, listed_groups
from tests.config.typed_commands import ROOT


def test_unlisted_network_presets_are_selected_by_a_file_or_a_choice() -> None:
    files = "".join(path.read_text(encoding="utf-8") for path in (ROOT / "conf").rglob("*.yaml"))
    code = "".join(path.read_text(encoding="utf-8") for path in (ROOT / "muzero").rglob("*.py"))
    selected = {
        *re.findall(r"override /network: (\w+)", files),
        *re.findall(r'"((?:mlp|resnet)_\w+)"', code),
    }
    assert set(config_groups()["network"]) - set(listed_groups()["network"]) - selected == set()
