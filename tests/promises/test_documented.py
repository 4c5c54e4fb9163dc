"""What the manual of the last release showed keeps working. `documented.py` writes the lists."""

import pkgutil
from pathlib import Path

from muzero.config.schema import Config
from muzero.config.store import config_groups
from muzero.config.suggest import setting_names
from tests.config.typed_commands import check_command, commands
from tests.metric_docs import documented_names
from tests.promises.documented import HERE, python_names


def released(kind: str) -> set[str]:
    return set((HERE / f"{kind}.txt").read_text(encoding="utf-8").splitlines())


def exists(name: str) -> bool:
    try:
        pkgutil.resolve_name(name)
    except ImportError, AttributeError:
        return False
    return True


def test_python_names_of_the_release_and_of_this_manual_exist() -> None:
    assert sorted(name for name in released("names") | python_names() if not exists(name)) == []


def test_released_options_and_settings_exist() -> None:
    options = {f"{group}={option}" for group, names in config_groups().items() for option in names}
    assert released("settings") - options - set(setting_names(Config)) == set()


def test_released_commands_are_accepted(tmp_path: Path) -> None:
    """Other tests check the commands that the manual still shows."""
    for number, line in enumerate(sorted(released("commands") - {*commands()})):
        check_command(line, tmp_path / str(number))


def test_released_metrics_are_still_documented() -> None:
    assert released("metrics") - set(documented_names()) == set()
