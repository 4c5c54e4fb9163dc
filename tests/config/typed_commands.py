"""Commands that the manual shows, and whether they can be typed: every option and setting is read, nothing is run."""

import functools
import importlib
import re
import shlex
from collections.abc import Iterable
from pathlib import Path

from muzero.cli.arguments import parse_arguments
from muzero.config.compose import compose
from muzero.config.schema import Config
from muzero.config.store import load_config, save_config

ROOT = Path(__file__).resolve().parents[2]
PAGES = [ROOT / "README.md", ROOT / "CONTRIBUTING.md", *sorted((ROOT / "docs").glob("*.md"))]
_SCHEMAS = {
    "muzero-evaluate": ("muzero.evaluate", "EvaluateArguments"),
    "muzero-evaluate ladder": ("muzero.evaluate.ladder", "LadderArguments"),
    "muzero-evaluate atari": ("muzero.evaluate.atari", "AtariArguments"),
    "muzero-inspect": ("muzero.inspect_run", "InspectArguments"),
    "muzero-export": ("muzero.export", "ExportArguments"),
    "muzero-play": ("muzero.play.__main__", "PlayArguments"),
}


def commands(pages: Iterable[Path] = PAGES) -> list[str]:
    """Our commands in the docs, in code blocks (continued lines joined, comments dropped) and within lines."""
    found: set[str] = set()
    for page in pages:
        text = page.read_text(encoding="utf-8")
        blocks = "\n".join(re.findall(r"```\w*\n(.*?)```", text, re.DOTALL))
        within = re.findall(r"`([^`\n]+)`", re.sub(r"```.*?```", "", text, flags=re.DOTALL))
        for line in [*blocks.replace("\\\n", " ").splitlines(), *within]:
            if re.match(r"\s*\$?\s*muzero-[a-z-]+ [^.]", line) and "<" not in line:
                found.add(" ".join(line.partition(" #")[0].strip("$ ").split()))
    return sorted(found)


@functools.cache
def _recipe() -> Config:
    """Composing takes half a second, and most commands name a run."""
    return compose()


def check_command(line: str, folder: Path) -> None:
    """Read the command as its program does; a run that it names is made in `folder`. Raises ValueError if it is refused."""
    program, *arguments = shlex.split(line)
    if arguments[0] in ("ladder", "atari"):
        program, arguments = f"{program} {arguments[0]}", arguments[1:]
    own = [argument for argument in arguments if not argument.startswith("-")]
    run = folder / "run"
    if any(argument.startswith(("resume=", "run=")) for argument in own):
        save_config(_recipe(), run)
    if program == "muzero-train":
        overrides = [argument for argument in own if not argument.startswith("resume=")]
        if len(overrides) < len(own):
            load_config(run, overrides)
        elif not {"--cfg", "--info", "--help", "-m", "--multirun", "-cd"} & set(arguments):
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
            load_config(run, overrides)
