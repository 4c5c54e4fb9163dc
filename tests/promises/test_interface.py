"""The functions, commands, settings and metrics of all releases keep working.

The text files in this directory list those of each release that CONTRIBUTING.md names.
Lines are added for each release and never removed.
"""

import inspect
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from muzero.config.schema import Config
from muzero.config.store import config_groups
from muzero.config.suggest import setting_names
from tests.config.typed_commands import check_command, commands
from tests.metric_docs import documented_names
from tests.promises.offered import offered

HERE = Path(__file__).parent


def promised(name: str) -> list[str]:
    return (HERE / name).read_text(encoding="utf-8").splitlines()


@pytest.mark.medium
def test_script_written_for_a_release_runs_unchanged(released: Path, tmp_path: Path) -> None:
    programs = os.pathsep.join([str(Path(sys.executable).parent), os.environ["PATH"]])
    done = subprocess.run(
        [sys.executable, str(HERE / "script.py"), str(released / "tictactoe"), str(tmp_path)],
        capture_output=True,
        text=True,
        timeout=300,
        env=os.environ | {"PATH": programs, "PYTHONPATH": str(HERE.parents[1])},
    )
    assert done.returncode == 0, done.stdout + done.stderr
    assert done.stdout.splitlines()[-1] == "all as before"


def calls(signature: inspect.Signature) -> list[tuple[tuple[str, ...], dict[str, str]]]:
    """Returns calls with all arguments by position, all by name, and only the required ones."""
    named, in_order = {}, []
    for name, parameter in signature.parameters.items():
        if parameter.kind is parameter.KEYWORD_ONLY:
            named[name] = name
        elif parameter.kind is parameter.POSITIONAL_OR_KEYWORD:
            in_order.append(name)
    everything = named | {name: name for name in in_order}
    needed = {
        name: name
        for name in everything
        if signature.parameters[name].default is inspect.Parameter.empty
    }
    return [(tuple(in_order), named), ((), everything), ((), needed)]


def bound(signature: inspect.Signature, call: tuple[tuple[str, ...], dict[str, str]]) -> Any:
    """Returns the arguments that a call binds, or the error message if it is invalid."""
    try:
        return signature.bind(*call[0], **call[1]).arguments
    except TypeError as error:
        return str(error)


def test_released_signatures_stay_compatible() -> None:
    now, broken = offered(), {}
    for line in promised("functions.txt"):
        name, bracket, parameters = line.partition("(")
        if name not in now:
            broken[name] = "is gone"
        elif bracket:
            then = inspect.signature(eval(f"lambda {parameters.removesuffix(')')}: None"))
            signature = now[name]
            assert signature is not None, name
            for call in calls(then):
                if (found := bound(signature, call)) != bound(then, call):
                    broken[name] = f"{parameters} is now {signature}: {found}"
    assert broken == {}


def test_incompatible_signatures_are_detected() -> None:
    def then(a, b=1, *, c): ...

    def gone(a, *, c): ...

    def moved(b=1, a=0, *, c=0): ...

    def demanding(a, b=1, *, c, d): ...

    def grown(a, b=1, e=2, *, c=3, d=4): ...

    fits = {
        each.__name__: all(
            bound(inspect.signature(each), call) == bound(inspect.signature(then), call)
            for call in calls(inspect.signature(then))
        )
        for each in (gone, moved, demanding, grown)
    }
    assert fits == {"gone": False, "moved": False, "demanding": False, "grown": True}


def test_released_options_and_settings_exist() -> None:
    options = {f"{group}={option}" for group, names in config_groups().items() for option in names}
    assert set(promised("settings.txt")) - options - set(setting_names(Config)) == set()


@pytest.mark.parametrize("line", sorted({*promised("commands.txt")} - {*commands()}))
def test_released_commands_are_accepted(line: str, tmp_path: Path) -> None:
    check_command(line, tmp_path)


def test_released_metrics_are_still_documented() -> None:
    """test_released_runs.py checks that a resumed run still logs them."""
    assert set(promised("metrics.txt")) - set(documented_names()) == set()
