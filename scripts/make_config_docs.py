"""Generates docs/configuration.md: each setting with its tier, type, default and description.

Run: make config-docs, or python scripts/make_config_docs.py [--check]
"""

import dataclasses
import sys
import typing
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from manual.defaults import defaults, is_automatic
from omegaconf import MISSING

from muzero.cli.arguments import show, type_name
from muzero.config.algorithms import ALGORITHMS, FEATURES, Algorithm
from muzero.config.couplings import COUPLINGS
from muzero.config.describe import field_sentences
from muzero.config.limits import choices_of, range_of
from muzero.config.networks import SIZES
from muzero.config.schema import VARIANTS, Config
from muzero.config.store import listed_groups
from muzero.config.tiers import TIERS, all_settings, tier_of
from muzero.network.models import MODELS, Option

TARGET = Path(__file__).resolve().parents[1] / "docs" / "configuration.md"

HEADER = """<!-- generated page -->

# Configuration

<!-- Generated from the classes in muzero/config by `make config-docs`. Do not edit. -->

A command selects options of config groups (`group=option`) and overrides single settings
(`section.setting=value`):

<!-- not run: these are full-length training runs -->
```
muzero-train experiment=tictactoe
muzero-train env=connect_four network=resnet search.num_simulations=32 seed=1
muzero-train env=open_spiel env.game=hex env.parameters.board_size=5
muzero-train env=gym env.id=Acrobot-v1
```

- **Precedence.** The group defaults apply first, then the options that the environment selects for
  other groups (`env=atari` selects `targets=td`, `evaluation=episodes` and so on), then the
  experiment, then the command line. Later values override earlier ones.
- **Preview.** `muzero-train <command> --dry-run` explains the automatic choices, `--cfg job`
  prints every setting that the run would use, and `--info defaults-tree`
  prints the file that each group comes from.
- **Custom files.** `muzero-train -cd my_conf experiment=mine` loads `my_conf/experiment/mine.yaml`
  in addition to the built-in files.
- **Validation.** An unknown setting gets a suggestion. Invalid combinations are reported before
  training starts, and settings that have no effect produce a warning.
- **The saved config.** The run directory contains `config.yaml` with the value of every setting.
  `resume=` and the other commands read it, and accept overrides of single settings outside the
  `env` and `network` sections.

The tables give the value that a new run gets; `null` means "not set". Where a default is marked
*automatic*, the task, the budget or the hardware may choose another value, which `--cfg job` shows.
A recipe, or an option such as `search=puct`, also replaces defaults.
"""


def main() -> None:
    """Writes the page, or with `--check` verifies that it is up to date."""
    text = page()
    if "--check" not in sys.argv[1:]:
        TARGET.write_text(text, encoding="utf-8")
    elif not TARGET.is_file() or TARGET.read_text(encoding="utf-8") != text:
        raise SystemExit(f"{TARGET} is out of date; run: make config-docs")


def _model_tables() -> list[str]:
    """Returns the sections on algorithms, models and sizes."""
    models = [
        "| `network` | `network.transition` | `network.encoder` | Also supports | Class |",
        "| --- | --- | --- | --- | --- |",
        *(
            f"| `{model.backbone}` | `{model.transition}` | "
            f"{', '.join(f'`{name}`' for name in model.encoders)} | "
            f"{', '.join(map(_option, model.options))} | `{model.name}` |"
            for model in MODELS
        ),
    ]
    sizes = [
        "| `network.size` | `network=mlp` | `network=resnet` | `network=table` |",
        "| --- | --- | --- | --- |",
        *(
            f"| `{size}` | {_widths(widths['mlp'])} | {_widths(widths['resnet'])} | "
            f"{_widths(widths['table'])} |"
            for size, widths in SIZES.items()
        ),
    ]
    features = [
        f"| Feature | Used with | {' | '.join(f'`{name}`' for name in ALGORITHMS)} |",
        "| --- | --- |" + " --- |" * len(ALGORITHMS),
        *(
            f"| {feature.label[0].upper()}{feature.label[1:]} | `{feature.usage}` | "
            f"{' | '.join(_cell(algorithm, key) for algorithm in ALGORITHMS.values())} |"
            for key, feature in FEATURES.items()
        ),
    ]
    tables = {
        "Features of each algorithm": features,
        "Supported models": models,
        "Network sizes": sizes,
        "Settings that change others": [
            "| A new run's command sets any of | Effect |",
            "| --- | --- |",
            *(
                f"| {', '.join(f'`{name}`' for name in filter(_is_shown, triggers))} | {effect} |"
                for triggers, effect, _ in COUPLINGS.values()
            ),
        ],
    }
    return ["\n".join([f"## {title}", "", *rows, ""]) for title, rows in tables.items()]


def _is_shown(name: str) -> bool:
    return tier_of(name) in TIERS


def _cell(algorithm: Algorithm, feature: str) -> str:
    if feature in algorithm.borrows:
        return "With a latent model"
    return "Yes" if algorithm.supports(feature) else "No"


def _option(option: Option) -> str:
    return option.label if " " in option.label else f"`{option.label}`"


def _widths(widths: dict[str, Any]) -> str:
    return ", ".join(f"`{name}={show(value)}`" for name, value in widths.items())


def page() -> str:
    """Returns the text of the page."""
    hints = typing.get_type_hints(Config)
    sections: dict[str, type[Any]] = {
        name: hint
        for name, hint in hints.items()
        if isinstance(hint, type) and dataclasses.is_dataclass(hint)
    }
    parts = [HEADER, _tiers(), _groups(), "## The run\n\n" + _table("", Config, skip=set(sections))]
    for section, schema in sections.items():
        if not any(_rows(section, schema, set())):
            continue
        parts.append(f"## {section}\n\n{schema.__doc__}\n\n{_table(section, schema)}")
        for kind, variant in VARIANTS.get(section, {}).items():
            if variant is schema:
                continue
            inherited = _inherited(section, variant, schema)
            parts.append(
                f"### {section}: "
                f"{kind}\n\n{variant.__doc__}\n\n{_table(section, variant, skip=inherited)}"
            )
    return "\n".join([*parts, *_model_tables()])


def _inherited(section: str, variant: type[Any], base: type[Any]) -> set[str]:
    """Returns `kind`, and the fields of `base` that have the same default in a variant."""
    own = defaults(section, variant)
    same = [name for name, default in defaults(section, base).items() if own[name] == default]
    return {"kind", *(name.partition(".")[2] for name in same)}


def _tiers() -> str:
    tiers = {name: tier_of(name) for name in all_settings()}
    rows = [
        f"| {tier} | {[*tiers.values()].count(tier)} | {meaning} |"
        for tier, meaning in TIERS.items()
    ]
    core = ", ".join(f"`{name}`" for name, tier in tiers.items() if tier == "core")
    return "\n".join(
        [
            "## Tiers\n",
            "Every setting is accepted, whatever its tier. A run's `config.yaml` also holds "
            "internal constants of the methods, so that a later release does not change the run. "
            "They are not meant to be tuned, and this page omits them.\n",
            "| tier | settings | meaning |",
            "| --- | --- | --- |",
            *rows,
            f"\nThe core settings are {core}.\n",
        ]
    )


def _groups() -> str:
    rows = [
        f"| `{group}` | {', '.join(f'`{o}`' for o in options)} |"
        for group, options in listed_groups().items()
    ]
    note = (
        "\nThe task [decides the `algorithm`](models.md#algorithms) unless the "
        "command does. Recipes use further network presets; see "
        "[Models](models.md#backbone).\n"
    )
    return "\n".join(["## Groups\n", "| group | options |", "| --- | --- |", *rows, note])


def _table(section: str, schema: type[Any], skip: set[str] | None = None) -> str:
    return "\n".join(
        [
            "| setting | tier | type | default | allowed | description |",
            "| --- | --- | --- | --- | --- | --- |",
            *_rows(section, schema, skip or set()),
            "",
        ]
    )


def _rows(section: str, schema: type[Any], skip: set[str]) -> Iterator[str]:
    hints, sentences = typing.get_type_hints(schema), field_sentences(schema)
    values = defaults(section, schema)
    for field in dataclasses.fields(schema):
        name = f"{section}.{field.name}".removeprefix(".")
        if field.name in skip or not _is_shown(name):
            continue
        choices = choices_of(field) or (VARIANTS[section] if field.name == "kind" else ())
        cells = [
            f"`{name}`",
            "**core**" if tier_of(name) == "core" else tier_of(name),
            type_name(hints[field.name]),
            _default(name, values[name]),
            ", ".join(f"`{choice}`" for choice in choices) or str(range_of(field) or ""),
            sentences[field.name],
        ]
        yield f"| {' | '.join(cell.replace('|', chr(92) + '|') for cell in cells)} |"


def _default(name: str, value: Any) -> str:
    if value is MISSING:
        return "required"
    return f"`{show(value)}`" + (", *automatic*" if is_automatic(name, value) else "")


if __name__ == "__main__":
    main()
