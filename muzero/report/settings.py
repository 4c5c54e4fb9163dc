"""Which settings of a run differ from those of its recipe."""

import shlex
from pathlib import Path
from typing import Any, NamedTuple

from muzero.config.compose import compose
from muzero.config.schema import Config
from muzero.config.store import config_groups, history, load_config, plain_settings

_COMMAND = "muzero-train "


class Difference(NamedTuple):
    """A setting that differs."""

    name: str
    recipe: str
    run: str


class Settings(NamedTuple):
    """What a run was asked for."""

    commands: list[str]
    """The command that began it, and what has been changed since."""
    recipe: str
    """The choices that it began with, such as `experiment=tictactoe`."""
    differences: list[Difference]
    """What this run has instead of that; empty where the recipe is no longer to be had."""
    num_steps: int | None
    """Learner steps that it is to make; None where it trains for a time."""
    config: Config


def settings_of(run_dir: Path) -> Settings | None:
    """None for a folder without a config."""
    if not (run_dir / "config.yaml").is_file():
        return None
    commands, groups = history(run_dir), config_groups()
    # People write notes of their own at the top of the file.
    begun = next((line for line in commands if line.startswith(_COMMAND)), _COMMAND)
    try:
        given = shlex.split(begun.removeprefix(_COMMAND))
    except ValueError:  # a setting with a line break in it
        given = []
    choices = [setting for setting in given if setting.partition("=")[0] in groups]
    needed = [
        setting
        for setting in given
        if setting.startswith(("env.game=", "env.id=", "env.factory=", "network.target="))
    ]
    config = load_config(run_dir)
    num_steps = config.learner.num_steps if config.runtime.minutes is None else None
    try:
        recipe, run = flat_settings(compose([*choices, *needed])), flat_settings(config)
    except ValueError:  # a recipe of the user's own, or of another version
        return Settings(commands, " ".join(choices), [], num_steps, config)
    differences = [
        Difference(name, recipe.get(name, "-"), value)
        for name, value in run.items()
        if recipe.get(name) != value
    ]
    return Settings(commands, " ".join([*choices, *needed]), differences, num_steps, config)


def flat_settings(config: Config) -> dict[str, str]:
    """Settings as they are typed, by their dotted names."""
    sections = plain_settings(config)
    flat = {"seed": _typed(sections["seed"])}
    for section, values in sections.items():
        if isinstance(values, dict):
            flat |= {f"{section!s}.{name!s}": _typed(value) for name, value in values.items()}
    del flat["env.interface"]  # recorded by the run, not chosen by its user
    return flat


def _typed(value: Any) -> str:
    if value is None:
        return "null"
    return str(value).lower() if isinstance(value, bool) else str(value)
