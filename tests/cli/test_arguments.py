"""Argument parsing for the commands that do not use Hydra."""

import subprocess
from dataclasses import dataclass, field
from pathlib import Path

import pytest
from omegaconf import MISSING

from muzero.cli.arguments import help_text, parse_arguments
from muzero.cli.command import run_command
from muzero.cli.evaluate.command import EvaluateArguments
from muzero.config.store import parse_override
from muzero.host.literal import command_line, quote_folder


@dataclass(kw_only=True, slots=True)
class Arguments:
    """Do something with a run.

    More words.
    """

    run: str = MISSING
    """Run folder."""
    games: int | None = None
    """Games to play."""
    quiet: bool = False
    """Say nothing."""
    moves: list[int] = field(default_factory=list)
    """Moves made already."""
    files: list[str] = field(default_factory=list)
    """Files to read."""


def parse(*arguments: str) -> tuple[Arguments, list[str]]:
    return parse_arguments(arguments, Arguments, program="muzero-try")


def test_values_are_typed() -> None:
    settings, overrides = parse("run=runs/a", "games=0", "quiet=true", "moves=[3,4]")
    assert settings == Arguments(run="runs/a", games=0, quiet=True, moves=[3, 4])
    assert overrides == []


@pytest.mark.parametrize(
    "name",
    ["Jürgen", "Studie (2)", "lr=0.1", "Kurs, Teil 2", "1e5", "it's", "a\\b'c\\", "[x]", "true"],
)
def test_paths_are_literal_and_printed_with_shell_quoting(name: str) -> None:
    line = command_line("muzero-try", run=f"/runs/{name}")
    words = subprocess.run(["sh", "-c", f"printf '%s\\n' {line}"], capture_output=True, check=True)
    program, argument = words.stdout.decode().splitlines()
    assert program == "muzero-try"
    assert parse(argument)[0].run == f"/runs/{name}"
    assert parse(f"run={name}")[0].run == name
    for_hydra = quote_folder(f"run_dir={name}")
    assert parse_override(for_hydra).value() == name


def test_lists_of_paths_are_literal() -> None:
    given = "files=[a (2).txt, Jürgen/1e5,'b, c.txt']"
    assert parse("run=a", given)[0].files == ["a (2).txt", "Jürgen/1e5", "b, c.txt"]
    assert parse("run='null'", "files=[]")[0] == Arguments(run="null")


def test_dotted_keys_are_overrides_of_the_run() -> None:
    settings, overrides = parse("run=a", "search.num_simulations=4", "seed=3", "games=null")
    assert settings.games is None
    assert overrides == ["search.num_simulations=4", "seed=3"]


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["run=a", "game=3"], "no setting named 'game'; did you mean games?"),
        (["run=a", "search.num_simulation=3"], "did you mean search.num_simulations?"),
        (["run=a", "games=many"], "games=many: Value 'many'.*could not be converted to Integer"),
        (["run=a", "--quiet"], "'--quiet' is not understood; write key=value"),
        (["runs/a"], "'runs/a' is not understood"),
        (["run=a", "games=a(b"], "cannot be read.*quote a value"),
        (["games=3"], r"run has no value; give one with run=\.\.\. \(Run folder\)"),
    ],
)
def test_invalid_arguments_are_rejected(arguments: list[str], message: str) -> None:
    with pytest.raises(ValueError, match=message):
        parse(*arguments)


def test_overrides_can_be_disabled() -> None:
    with pytest.raises(ValueError, match="no setting named"):
        parse_arguments(
            ["run=a", "search.num_simulations=3"], Arguments, program="x", overrides=False
        )


def test_help_lists_settings_with_type_and_default(capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit) as caught:
        parse("--help")
    assert caught.value.code == 0
    assert capsys.readouterr().out.splitlines() == [
        "muzero-try run=... [setting=value ...]",
        "",
        "Do something with a run.",
        "",
        "  run    Run folder. [str, required]",
        "  games  Games to play. [int or null, default null]",
        "  quiet  Say nothing. [bool, default false]",
        "  moves  Moves made already. [list[int], default []]",
        "  files  Files to read. [list[str], default []]",
        "",
        "Settings of the run's config can be changed too: search.num_simulations=64",
    ]
    assert "config" not in help_text(Arguments, "x", overrides=False)


def test_invalid_input_prints_no_traceback(capsys: pytest.CaptureFixture[str]) -> None:
    def task(settings: Arguments, overrides: list[str]) -> None:
        raise ValueError(f"{settings.run} is empty")

    for arguments, message in (
        (["run=a"], "a is empty"),
        (["rn=a"], "no setting named 'rn'; did you mean run?"),
    ):
        with pytest.raises(SystemExit) as caught:
            run_command(task, Arguments, program="x", arguments=arguments)
        assert caught.value.code == 2
        assert capsys.readouterr().err == message + "\n"


def test_unreadable_file_is_named_in_the_error(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    def task(settings: Arguments, overrides: list[str]) -> None:
        (tmp_path / "missing" / settings.run).write_text("")

    with pytest.raises(SystemExit) as caught:
        run_command(task, Arguments, program="x", arguments=["run=a"])
    assert caught.value.code == 1
    message = capsys.readouterr().err
    assert message.startswith(f"{tmp_path}/missing/a: No such file or directory\n")


def test_internal_errors_keep_their_traceback(monkeypatch: pytest.MonkeyPatch) -> None:
    def task(settings: Arguments, overrides: list[str]) -> None:
        raise UnicodeError("not a user's")

    with pytest.raises(UnicodeError):
        run_command(task, Arguments, program="x", arguments=["run=a"])

    def other(settings: Arguments, overrides: list[str]) -> None:
        raise ValueError("wanted in full")

    monkeypatch.setenv("HYDRA_FULL_ERROR", "1")
    with pytest.raises(ValueError, match="wanted in full"):
        run_command(other, Arguments, program="x", arguments=["run=a"])


@pytest.mark.parametrize(
    ("argument", "message"),
    [("episodes=5", "did you mean games"), ("xyz=5", "the settings are baselines, checkpoint, ")],
)
def test_unknown_setting_of_a_command_gets_a_suggestion_or_the_list(argument, message) -> None:
    with pytest.raises(ValueError, match=message):
        parse_arguments(["run=builtin:pong", argument], EvaluateArguments, program="evaluate")
