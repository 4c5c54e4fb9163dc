"""Hydra's view of the schema, and the config file of a run: written once, loaded for resume and evaluation."""

import re
import shlex
from collections.abc import Iterator, Sequence
from dataclasses import asdict
from functools import cache
from itertools import takewhile
from pathlib import Path
from typing import Any

from hydra.core.config_store import ConfigStore
from hydra.core.override_parser.overrides_parser import OverridesParser
from hydra.core.override_parser.types import Override, OverrideType
from hydra.errors import HydraException
from omegaconf import MISSING, DictConfig, OmegaConf
from omegaconf.errors import OmegaConfBaseException, ValidationError

from muzero.config.downloaded import check_literal, is_downloaded, restrict
from muzero.config.schema import VARIANTS, Config
from muzero.config.sources import read_yaml, register_sources, seek_the_highest
from muzero.config.suggest import explain_unknown
from muzero.config.tiers import list_tier
from muzero.host.durable import replace_file

FIXED_SECTIONS = ("env", "network")
"""What a run keeps from its start to its end."""
NEVER_FIXED = ("env.max_restarts", "env.vectorization")
"""But for these, which change no game."""
CONFIG_FILE = "config.yaml"
_HERE = ("run_dir", "resume")  # of one command, not of the run


def config_dir() -> str:
    """conf/ inside the installed package, or beside it in a checkout."""
    package = Path(__file__).resolve().parents[1]
    for candidate in (package / "conf", package.parent / "conf"):
        if (candidate / CONFIG_FILE).is_file():
            return str(candidate)
    raise FileNotFoundError("no conf/config.yaml inside or beside the muzero package")


def config_groups() -> dict[str, list[str]]:
    """Groups of conf/ and their options, hydra's own left out."""
    groups: dict[str, list[str]] = {}
    for path in sorted(Path(config_dir()).glob("*/*.yaml")):
        groups.setdefault(path.parent.name, []).append(path.stem)
    return groups


def first(*values: Any) -> Any:
    """The first value that is given: `${first:${resume},somewhere/else}`."""
    return next((value for value in values if value not in (None, "", "None")), None)


def folder_name(key: str, *, _root_: DictConfig) -> str:
    """A setting's value as the name of a folder, for example `ALE-Pong-v5`; `unnamed` where it is not set.

    It never fails: hydra needs the run folder before it can say which mandatory setting is missing.
    """
    try:
        value = OmegaConf.select(_root_, key)
    except OmegaConfBaseException:
        value = None
    return re.sub(r"[^\w.]+", "-", str(value or "")).strip("-.") or "unnamed"


def choices() -> str:
    """The groups and their options, one group a line."""
    groups = config_groups()
    width = max(map(len, groups))
    return "\n".join(
        f"  {group:<{width}}  {', '.join(options)}" for group, options in groups.items()
    )


def register() -> None:
    """Tell hydra the schemas and the resolvers. Harmless to repeat."""
    store = ConfigStore.instance()
    store.store(name="schema", node=Config)
    for section, variants in VARIANTS.items():
        for kind, variant in variants.items():
            store.store(group=f"schema/{section}", name=kind, node=variant)
    register_sources()
    seek_the_highest()
    OmegaConf.register_new_resolver("first", first, replace=True)
    OmegaConf.register_new_resolver("folder_name", folder_name, replace=True)
    OmegaConf.register_new_resolver("choices", choices, replace=True)
    OmegaConf.register_new_resolver("settings_tier", list_tier, replace=True)


def to_config(composed: DictConfig) -> Config:
    """The typed config.

    Raises ValueError if a mandatory setting has no value or a value has the wrong type.
    """
    if missing := list(_missing(OmegaConf.to_container(composed, resolve=False))):
        raise ValueError(
            "\n".join(f"{key} has no value; give one with {key}=..." for key in missing)
        )
    try:
        config = OmegaConf.to_object(composed)
    except OmegaConfBaseException as error:
        raise ValueError(str(error)) from error
    if not isinstance(config, Config):
        raise TypeError(f"composed without the schema: {type(config).__name__}")
    return config


def save_config(config: Config, run_dir: str | Path, header: str = "") -> Path:
    """Write `<run_dir>/config.yaml`: whole or not at all, and never over another one.

    `header` becomes a comment at the top, such as the command line.
    Raises ValueError if the folder already has one.
    """
    target = Path(run_dir) / CONFIG_FILE
    if target.exists():
        raise ValueError(
            f"{target.parent} already holds a run: continue it with {shlex.quote(f'resume={target.parent}')}, or choose another folder "
            "with run_dir=..."
        )
    target.parent.mkdir(parents=True, exist_ok=True)
    _write(config, target, header.splitlines())
    return target


def save_changes(config: Config, run_dir: str | Path, learner_step: int) -> list[str]:
    """Make `config.yaml` hold what a resumed run trains with from a learner step on.

    Returns the changed settings, such as `learner.num_steps: 20 -> 20000`; comments at the top of the file keep them.
    """
    target = Path(run_dir) / CONFIG_FILE
    before, after = (plain_settings(each) for each in (load_config(run_dir), config))
    changes = [
        f"{section}.{name}: {old} -> {after[section][name]}"
        for section, settings in before.items()
        if isinstance(settings, dict)
        for name, old in settings.items()
        if after[section][name] != old
    ]
    if before["seed"] != after["seed"]:
        changes.append(f"seed: {before['seed']} -> {after['seed']}")
    if changes:
        _write(
            config,
            target,
            [*history(run_dir), f"from learner step {learner_step}: {', '.join(changes)}"],
        )
    return changes


def history(run_dir: str | Path) -> list[str]:
    """The command that began a run, and what has been changed since, as `save_changes` notes it."""
    lines = (
        (Path(run_dir) / CONFIG_FILE)
        .read_text(encoding="utf-8-sig", errors="surrogateescape")
        .splitlines()
    )
    return [
        line.removeprefix("# ") for line in takewhile(lambda line: line.startswith("# "), lines)
    ]


def plain_settings(config: Config) -> dict[str, Any]:
    """The settings of a run, without those of one command."""
    return {key: value for key, value in asdict(config).items() if key not in _HERE}


def _write(config: Config, target: Path, header: list[str]) -> None:
    """Put the file in place, whole or not at all."""
    comment = "".join(f"# {line}\n" for line in header)
    text = comment + OmegaConf.to_yaml(OmegaConf.create(plain_settings(config)))
    replace_file(target, text.encode("utf-8", "surrogateescape"))


def load_config(run_dir: str | Path, overrides: Sequence[str] = ()) -> Config:
    """The config that a run was started with, changed by `overrides` such as `learner.num_steps=20000`.

    The settings of a downloaded agent are restricted first (`muzero.config.downloaded`).
    Raises ValueError if there is no run, or an override is unknown, of the wrong type, or not allowed to change.
    """
    run = Path(run_dir)
    path = run / CONFIG_FILE
    if not path.is_file():
        raise ValueError(f"{run} is no run folder: it has no {CONFIG_FILE}")
    restricted = _restricted_settings(path) if is_downloaded(run) else None
    try:
        saved = read_yaml(path) if restricted is None else restricted
        if saved.env.kind == "gym" and "preprocessing" not in saved.env:
            saved.env.preprocessing = "dtype"  # what its weights have learned to see
        merged = OmegaConf.merge(_typed_settings(*(saved[name].kind for name in VARIANTS)), saved)
        assert isinstance(merged, DictConfig)
        merged.run_dir, merged.resume = "", None
    except Exception as error:
        # Whatever is wrong with the file, the user has to know which file it was.
        raise ValueError(f"{path} cannot be read: {error}") from error
    for override in overrides:
        _apply(merged, override, run)
    config = to_config(merged)
    config.run_dir = config.run_dir or str(run)  # last: `${...}` in a folder's name is no reference
    return config


def _restricted_settings(path: Path) -> DictConfig:
    check_literal(path)
    settings: Any = OmegaConf.to_container(read_yaml(path), resolve=False)
    return OmegaConf.create(restrict(settings, path.parent))


def parse_override(text: str) -> Override:
    """Parse `section.setting=value` as hydra does; raises ValueError if it cannot be."""
    try:
        return OverridesParser.create().parse_overrides([text])[0]
    except HydraException as error:
        reason = str(error).splitlines()[0]
        raise ValueError(
            f"{text!r} cannot be read ({reason}); write setting=value, and quote a value with special characters: "
            "\"setting='my value'\""
        ) from error


def explain_value(arguments: Sequence[str]) -> str | None:
    """A message for the first `section.setting=value` whose value is of another type than the setting; None if there is none.

    What hydra alone reads is left to it.
    """
    groups = config_groups()
    for argument in arguments:
        key = argument.partition("=")[0]
        if not re.fullmatch(r"[a-z_]+(\.[a-z_]+)?", key) or key in groups:
            continue
        try:
            override = parse_override(argument)
        except ValueError:
            continue
        if not override.is_sweep_override() and (reason := _refusal(key, override.value())):
            return f"{argument}: {reason}"
    return None


def _refusal(key: str, value: Any) -> str | None:
    """Why no setting of that name takes `value`; None if one does, or there is none."""
    section, _, name = key.partition(".")
    reason = None
    # Which kind of environment, network or runtime is meant is not known yet: hydra finds it out as it composes.
    for schema, own in (
        [(each, name) for each in _typed_kinds(section)]
        if section in VARIANTS
        else [(_typed_settings(), key)]
    ):
        try:
            OmegaConf.update(schema, own, value)  # it stays in there, and does not matter
            return None
        except ValidationError as error:
            reason = str(error).splitlines()[0]
        except OmegaConfBaseException:
            continue
    if reason is not None and "is not a ListConfig" in reason:
        return "it must be a list, such as [0,1]"
    return reason


@cache
def _typed_kinds(section: str) -> list[DictConfig]:
    """A section's settings in each of its kinds, which take values of the right type alone."""
    return [OmegaConf.structured(kind) for kind in VARIANTS[section].values()]


@cache
def _typed_settings(*chosen: str) -> DictConfig:
    """Takes values of the right type alone, in sections of the `chosen` kinds. Made once for each, as it takes longer than what it is for."""
    kinds = {
        name: variants[kind]()
        for (name, variants), kind in zip(VARIANTS.items(), chosen, strict=False)
    }
    schema: DictConfig = OmegaConf.structured(Config(**kinds))
    return schema


def _apply(config: DictConfig, text: str, run: Path) -> None:
    """Change one value of `config`."""
    override = parse_override(text)
    key = override.key_or_group
    if key == "resume":
        return
    if override.is_sweep_override() or override.type != OverrideType.CHANGE:
        raise ValueError(
            f"{text!r}: only plain section.setting=value can change the settings of {run}"
        )
    if key not in config_groups() and (unknown := explain_unknown([text])):
        raise ValueError(unknown)
    section = key.partition(".")[0]
    if "." in key and key not in _settings(config) and (section == "runtime" or key in NEVER_FIXED):
        raise ValueError(
            f"{key} does not apply to the run in {run}, which has {section}.kind={config[section].kind}; leave it out"
        )
    if (
        (section in FIXED_SECTIONS and key not in NEVER_FIXED)
        or OmegaConf.is_dict(OmegaConf.select(config, key))
        or key not in _settings(config)
    ):
        raise ValueError(
            f"{key} cannot change for the run in {run}: {' and '.join(FIXED_SECTIONS)} are fixed, and of the other "
            "sections only single settings can change"
        )
    try:
        OmegaConf.update(config, key, override.value())
    except OmegaConfBaseException as error:
        raise ValueError(f"{text}: {str(error).splitlines()[0]}") from error


def _missing(node: Any, prefix: str = "") -> Iterator[str]:
    """Dotted names of mandatory settings without a value."""
    for key, value in node.items():
        if isinstance(value, dict):
            yield from _missing(value, f"{prefix}{key}.")
        elif value == MISSING:
            yield prefix + key


def _settings(config: DictConfig) -> set[str]:
    """Dotted names of single settings, sections left out."""
    names = {"seed", "run_dir"}
    for section in map(str, config):
        values = config[section]
        if OmegaConf.is_dict(values):
            names.update(f"{section}.{name}" for name in values)
    return names


register()
