"""Extracts the commands and code blocks of the manual, and parses commands without running them."""

import functools
import importlib
import re
import shlex
from collections.abc import Iterable
from pathlib import Path

from muzero.cli.arguments import parse_arguments
from muzero.config.compose import compose
from muzero.config.schema import Config
from muzero.config.store import load_config, parse_override, save_config

ROOT = Path(__file__).resolve().parents[2]
PAGES = [ROOT / "README.md", ROOT / "CONTRIBUTING.md", *sorted((ROOT / "docs").glob("*.md"))]
_SCHEMAS = {
    "muzero-evaluate": ("muzero.cli.evaluate.command", "EvaluateArguments"),
    "muzero-evaluate ladder": ("muzero.cli.evaluate.ladder", "LadderArguments"),
    "muzero-evaluate atari": ("muzero.cli.evaluate.atari", "AtariArguments"),
    "muzero-inspect": ("muzero.cli.inspect", "InspectArguments"),
    "muzero-export": ("muzero.cli.export", "ExportArguments"),
    "muzero-solve": ("muzero.cli.solve", "SolveArguments"),
    "muzero-play": ("muzero.cli.play", "PlayArguments"),
}
_BLOCK = re.compile(r"(<!-- not run: .+? -->\n+)?```(\w*)\n((?s:.*?))```")


def code_blocks(page: Path, language: str | None = None, *, runnable: bool = False) -> list[str]:
    """Returns a page's code blocks. `runnable` omits those after `<!-- not run: reason -->`."""
    return [
        code
        for exempt, kind, code in _BLOCK.findall(page.read_text(encoding="utf-8"))
        if language in (None, kind) and not (runnable and exempt)
    ]


def commands(
    pages: Iterable[Path] = PAGES, *, program: str = "muzero-[a-z-]+", runnable: bool = False
) -> list[str]:
    """Returns the commands in code blocks and inline code, without comments.

    Args:
        program: Regular expression for the start of a command.
        runnable: As in `code_blocks`.
    """
    found: set[str] = set()
    for page in pages:
        blocks = "\n".join(code_blocks(page, runnable=runnable)).replace("\\\n", " ")
        inline = re.findall(r"`([^`]+)`", _BLOCK.sub("", page.read_text(encoding="utf-8")))
        for line in [*blocks.splitlines(), *(" ".join(each.split()) for each in inline)]:
            if re.match(rf"\s*\$?\s*{program} [^.]", line) and "<" not in line:
                found.add(" ".join(line.partition(" #")[0].strip("$ ").split()))
    return sorted(found)


@functools.cache
def _recipe() -> Config:
    """Composing takes half a second, and most commands name a run."""
    return compose()


def _first_run(text: str) -> str:
    """Returns a sweep's override with its first value only."""
    override = parse_override(text)
    if not override.is_sweep_override():
        return text
    is_interval = override.is_interval_sweep()
    value = override.value().start if is_interval else next(override.sweep_string_iterator())
    return f"{override.get_key_element()}={value}"


def check_command(line: str, folder: Path) -> None:
    """Parses a command as its program does, with runs in `folder`. Raises ValueError if invalid."""
    program, *arguments = (word for word in shlex.split(line) if word != "...")  # more settings
    if arguments[0] in ("ladder", "atari"):
        program, arguments = f"{program} {arguments[0]}", arguments[1:]
    own = [argument for argument in arguments if not argument.startswith("-")]
    run = folder / "run"
    if any(argument.startswith(("resume=", "run=")) for argument in own):
        is_gym = "muzero-train" not in program and "env.kwargs." in line
        save_config(
            compose(["env=gym", "env.id=Tour-v0", "network=table"]) if is_gym else _recipe(), run
        )
    if program == "muzero-train":
        overrides = [argument for argument in own if not argument.startswith("resume=")]
        if len(overrides) < len(own):
            load_config(run, overrides)
        elif {"-m", "--multirun"} & set(arguments):
            compose([_first_run(each) for each in overrides if not each.startswith("hydra")])
        elif not {"--cfg", "--info", "--help", "-cd"} & set(arguments):
            compose(overrides)
    elif program == "muzero-check-env":
        compose(own)
    elif "--help" not in arguments:
        module, schema = _SCHEMAS[program]
        settings, overrides = parse_arguments(
            own, getattr(importlib.import_module(module), schema), program=program
        )
        if not getattr(settings, "runs", None):
            assert settings.run
            load_config(run, overrides, plays=True)
