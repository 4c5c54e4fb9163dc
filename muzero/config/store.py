"""Registers the schema with Hydra, and saves and loads the config file of a run."""

import json
import re
import shlex
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import asdict, fields, is_dataclass
from functools import cache, lru_cache
from itertools import takewhile
from pathlib import Path
from typing import Any, cast

from hydra.core.config_store import ConfigStore
from hydra.core.override_parser.overrides_parser import OverridesParser
from hydra.core.override_parser.types import Override, OverrideType
from hydra.errors import HydraException
from omegaconf import MISSING, DictConfig, OmegaConf, open_dict
from omegaconf.errors import OmegaConfBaseException, ValidationError

from muzero.config.checks.single import settings as all_values
from muzero.config.differences import NOT_SAVED, differences
from muzero.config.downloaded import check_literal, is_downloaded, restrict
from muzero.config.dynamics import keep_explicit
from muzero.config.new_run import new_run_command
from muzero.config.schema import VARIANTS, Config
from muzero.config.sources import cloned, maximize_in_optuna, read_yaml, register_sources
from muzero.config.suggest import explain_unknown
from muzero.config.tiers import list_tier
from muzero.host.durable import replace_file
from muzero.host.literal import quote_folder
from muzero.migration.settings import NewerVersionError, migrate, with_version

FIXED_SECTIONS = ("env", "network")
"""Sections that cannot change during a run."""
NEVER_FIXED = ("env.max_restarts", "env.vectorization")
"""Exceptions to `FIXED_SECTIONS`, which do not affect the episodes."""
ENV_ARGUMENTS = (
    *("env.kwargs", "env.parameters", "env.max_episode_steps"),
    *("env.repeat_action_probability", "env.noop_max", "env.max_frames"),
)
"""Settings that may differ from training when an agent plays, if the saved interface still fits."""
CONFIG_FILE = "config.yaml"
_CHECKPOINT_COPY = "config.json"


@cache
def config_dir() -> str:
    """Returns the path of conf/: inside the installed package, or next to it in a checkout."""
    package = Path(__file__).resolve().parents[1]
    for candidate in (package / "conf", package.parent / "conf"):
        if (candidate / CONFIG_FILE).is_file():
            return str(candidate)
    raise FileNotFoundError("conf/config.yaml was not found inside or next to the muzero package")


@cache
def config_groups() -> Mapping[str, Sequence[str]]:
    """Returns the config groups and their options, excluding Hydra's own."""
    groups: dict[str, list[str]] = {}
    for path in sorted(Path(config_dir()).glob("*/*.yaml")):
        groups.setdefault(path.parent.name, []).append(path.stem)
    return groups


def listed_groups() -> Mapping[str, Sequence[str]]:
    """Returns the groups and options that the help lists. Recipes use further networks."""
    layouts = ("board", "counts", "grid", "table", "sprites")
    return {**config_groups(), "network": ("mlp", "resnet", "resnet_atari", *layouts, "custom")}


def first(*values: Any) -> Any:
    """Returns the first value that is set: `${first:${resume},somewhere/else}`."""
    return next((value for value in values if value not in (None, "", "None")), None)


def folder_name(key: str, *, _root_: DictConfig) -> str:
    """Returns a setting's value as a directory name such as `ALE-Pong-v5`, or `unnamed` if unset.

    It never fails, because Hydra needs the run directory before it can report a missing setting.
    """
    try:
        value = OmegaConf.select(_root_, key)
    except OmegaConfBaseException:
        value = None
    return re.sub(r"[^\w.]+", "-", str(value or "")).strip("-.") or "unnamed"


def choices() -> str:
    """Formats the groups and their options, one group per line."""
    groups = listed_groups()
    width = max(map(len, groups))
    return "\n".join(
        f"  {group:<{width}}  {', '.join(options)}" for group, options in groups.items()
    )


def register() -> None:
    """Registers the schemas and the resolvers with Hydra. Safe to call repeatedly."""
    store = ConfigStore.instance()
    store.store(name="schema", node=Config, replace=True)
    for section, variants in VARIANTS.items():
        for kind, variant in variants.items():
            store.store(group=f"schema/{section}", name=kind, node=variant, replace=True)
    register_sources()
    maximize_in_optuna()
    OmegaConf.register_resolver("first", first, replace=True)
    OmegaConf.register_resolver("folder_name", folder_name, replace=True)
    OmegaConf.register_resolver("choices", choices, replace=True)
    OmegaConf.register_resolver("settings_tier", list_tier, replace=True)


def to_config(composed: DictConfig) -> Config:
    """Converts a composed config to a `Config`.

    Raises:
        ValueError: A required setting has no value, or a value has the wrong type.
    """
    if missing := list(_missing(OmegaConf.to_container(composed, resolve=False))):
        raise ValueError(
            "\n".join(f"{key} has no value; give one with {key}=..." for key in missing)
        )
    if "network" in composed and is_dataclass(backbone := OmegaConf.get_type(composed.network)):
        with open_dict(composed.network):  # see `for_any_backbone`
            for name in set(composed.network) - {each.name for each in fields(backbone)}:
                del composed.network[name]
    try:
        config = OmegaConf.to_object(composed)
    except OmegaConfBaseException as error:
        raise ValueError(str(error)) from error
    if not isinstance(config, Config):
        raise TypeError(f"composed without the schema: {type(config).__name__}")
    return config


def save_config(config: Config, run_dir: str | Path, header: str = "") -> Path:
    """Writes `<run_dir>/config.yaml` atomically.

    `header`, such as the command line, becomes a comment at the top.

    Raises:
        ValueError: The directory already has a config.
    """
    target = Path(run_dir) / CONFIG_FILE
    if target.exists():
        raise ValueError(
            f"{target.parent} already holds a run: continue it with "
            f"{shlex.quote(f'resume={target.parent}')}, or choose another directory with "
            "run_dir=..."
        )
    target.parent.mkdir(parents=True, exist_ok=True)
    _write(config, target, header.splitlines())
    return target


def save_changes(config: Config, run_dir: str | Path, learner_step: int) -> list[str]:
    """Updates `config.yaml` with the settings that a resumed run uses from a learner step on.

    Returns the changes, such as `learner.num_steps: 20 -> 20000`. They are also recorded in
    comments at the top of the file.
    """
    target = Path(run_dir) / CONFIG_FILE
    saved, header = load_config(run_dir), history(run_dir)
    if changes := list(map(str, differences(plain_settings(saved), config))):
        header.append(f"from learner step {learner_step}: {', '.join(changes)}")
    if changes or config.explicit != saved.explicit:
        _write(config, target, header)
    return changes


def history(run_dir: str | Path) -> list[str]:
    """Returns the command that started a run, and the changes that `save_changes` has recorded."""
    lines = (
        (Path(run_dir) / CONFIG_FILE)
        .read_text(encoding="utf-8-sig", errors="surrogateescape")
        .splitlines()
    )
    return [
        line.removeprefix("# ") for line in takewhile(lambda line: line.startswith("# "), lines)
    ]


def is_fixed(key: str) -> bool:
    """Returns whether a setting or a section cannot change when a run is resumed."""
    return key.partition(".")[0] in (*FIXED_SECTIONS, "data") and key not in NEVER_FIXED


def restore_command(run: Path, checkpoint: Path) -> str:
    """Returns the shell command that replaces a run's config file with a checkpoint's copy."""
    return shlex.join(["cp", str(checkpoint / _CHECKPOINT_COPY), str(run / CONFIG_FILE)])


def plain_settings(config: Config) -> dict[str, Any]:
    """Returns the settings as a dict, without `run_dir`, `resume` and `init_from`."""
    return {key: value for key, value in asdict(config).items() if key not in NOT_SAVED}


def _write(config: Config, target: Path, header: list[str]) -> None:
    """Writes the file atomically."""
    comment = "".join(f"# {line}\n" for line in header)
    text = comment + OmegaConf.to_yaml(OmegaConf.create(with_version(plain_settings(config))))
    replace_file(target, text.encode("utf-8", "surrogateescape"))


def load_config(
    run_dir: str | Path, overrides: Sequence[str] = (), *, plays: bool = False
) -> Config:
    """Loads a run's config and applies `overrides`, such as `learner.num_steps=20000`.

    `runtime=ray` or `runtime=local` changes the runtime, and keeps the settings that both have.
    Settings that an earlier release saved are migrated (`muzero.migration`).
    The settings of a downloaded agent are restricted first (`muzero.config.downloaded`).

    Args:
        plays: Whether the agent will only play, so that `ENV_ARGUMENTS` may change.

    Raises:
        ValueError: There is no run, or an override is unknown, has the wrong type or is not
            allowed.
    """
    run = Path(run_dir)
    path = run / CONFIG_FILE
    if not path.is_file():
        raise ValueError(f"{run} is not a run directory: it has no {CONFIG_FILE}{_repair(run)}")
    restricted = _restricted_settings(path) if is_downloaded(run) else None
    overrides = list(map(quote_folder, overrides))
    runtime = _chosen_runtime(overrides)
    try:
        saved = _read_settings(path) if restricted is None else restricted
        if absent := [name for name in VARIANTS if name not in saved]:
            raise ValueError(f"it has no section {absent[0]}" if saved else "it is empty")
        settings = migrate(saved, path, history(run))
        if runtime is not None:
            own = [each.name for each in fields(VARIANTS["runtime"][runtime])]
            shared = {name: x for name, x in settings["runtime"].items() if name in own}
            settings["runtime"] = shared | {"kind": runtime}
        merged = cloned(_typed_settings(*(settings[name]["kind"] for name in VARIANTS)))
        merged.merge_with(settings)
        merged.run_dir, merged.resume, merged.init_from = "", None, None
    except NewerVersionError:
        raise
    except Exception as error:
        # Whatever is wrong with the file, the user has to know which file it was.
        raise ValueError(f"{path} cannot be read: {error}{_repair(run)}") from error
    if absent := [str(name) for name in merged if name not in saved and name not in NOT_SAVED]:
        _check_not_truncated(run, merged, absent)
    free = ("evaluation.env_kwargs", *(ENV_ARGUMENTS if plays else ()))
    for override in overrides:
        _apply(merged, override, run, overrides, free)
    config = to_config(merged)
    names = explicit_names(map(parse_override, overrides))
    config.explicit = sorted({*config.explicit, *names})
    keep_explicit(config, names)
    # Set last, so that `${...}` in a path is not interpolated.
    config.run_dir = config.run_dir or str(run)
    return config


def _chosen_runtime(overrides: Sequence[str]) -> str | None:
    """Returns the last `runtime=` among `overrides`. Raises ValueError if it is unknown."""
    chosen = [parse_override(each).value() for each in overrides if each.startswith("runtime=")]
    if chosen and str(chosen[-1]) not in VARIANTS["runtime"]:
        kinds = " or ".join(f"runtime={kind}" for kind in VARIANTS["runtime"])
        raise ValueError(f"a saved run takes {kinds}, and then single settings of that runtime")
    return str(chosen[-1]) if chosen else None


def _checkpoint_copy(run: Path) -> tuple[Path, dict[str, Any]] | None:
    """Returns the newest readable copy of the settings in a checkpoint, and its path."""
    for path in sorted(run.glob(f"checkpoints/step_*[0-9]/{_CHECKPOINT_COPY}"), reverse=True):
        try:
            settings = json.loads(path.read_bytes())
        except OSError, ValueError:
            continue
        if isinstance(settings, dict):
            return path, settings
    return None


def _repair(run: Path) -> str:
    """Returns a further line that says how to restore the config file, if that is possible."""
    if (copy := _checkpoint_copy(run)) is None:
        return ""
    command = restore_command(run, copy[0].parent)
    return f"\nA checkpoint holds a copy of the settings. To restore them, run: {command}"


def _check_not_truncated(run: Path, merged: DictConfig, absent: list[str]) -> None:
    """Raises ValueError if the run did not train with the defaults of the `absent` sections."""
    copy = _checkpoint_copy(run)
    if copy is None or is_downloaded(run):  # `restrict` leaves sections out
        return
    found = differences(migrate(copy[1], copy[0]), to_config(merged))
    changed = {each.name.partition(".")[0] for each in found}
    if lost := [name for name in absent if name in changed]:
        raise ValueError(f"{run / CONFIG_FILE} lacks {', '.join(lost)}{_repair(run)}")


def _read_settings(path: Path) -> dict[str, Any]:
    return cast("dict[str, Any]", OmegaConf.to_container(read_yaml(path), resolve=False))


def _restricted_settings(path: Path) -> dict[str, Any]:
    check_literal(path)
    return restrict(_read_settings(path), path.parent)


@lru_cache(maxsize=1024)
def parse_override(text: str) -> Override:
    """Parses `section.setting=value` as Hydra does. Raises ValueError if the syntax is invalid."""
    try:
        return OverridesParser.create().parse_overrides([text])[0]
    except HydraException as error:
        reason = str(error).splitlines()[0]
        raise ValueError(
            f"{text!r} cannot be read ({reason}); write setting=value, and quote a value with "
            "special characters: \"setting='my value'\""
        ) from error


def names_of(override: Override) -> list[str]:
    """Returns what an override sets: its key, and the entries of `section={name: value}`."""
    key, value = override.key_or_group, override.value()
    return [key, *(f"{key}.{name}" for name in value)] if isinstance(value, dict) else [key]


def explicit_names(overrides: Iterable[Override]) -> list[str]:
    """Returns the settings and groups that the overrides set, as `Config.explicit` lists them."""
    keys = (key for each in overrides if not each.is_hydra_override() for key in names_of(each))
    names = {".".join(re.split(r"[./]", key)[:2]) for key in keys}
    return sorted(names.difference(NOT_SAVED))


def explain_value(arguments: Sequence[str]) -> str | None:
    """Returns an error message for the first override whose value has the wrong type, or None.

    Syntax that only Hydra understands is skipped.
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
        if not override.is_sweep_override() and (reason := _type_error(key, override.value())):
            return f"{argument}: {reason}"
    return None


def _type_error(key: str, value: Any) -> str | None:
    """Returns why the setting rejects `value`; None if it accepts it or does not exist."""
    section, _, name = key.partition(".")
    reason = None
    # The kind of environment, network or runtime is not known before composition, so try all.
    for schema, own in (
        [(each, name) for each in _typed_kinds(section)]
        if section in VARIANTS
        else [(_typed_settings(), key)]
    ):
        try:
            OmegaConf.update(schema, own, value)  # modifies the cached schema, which is harmless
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
    """Returns a type-checking config for each kind of a section."""
    return [OmegaConf.structured(kind) for kind in VARIANTS[section].values()]


@cache
def _typed_settings(*chosen: str) -> DictConfig:
    """Returns a type-checking config with sections of the `chosen` kinds. Cached, as it is slow."""
    kinds = {
        name: variants[kind]()
        for (name, variants), kind in zip(VARIANTS.items(), chosen, strict=False)
    }
    config = Config(**kinds)
    for _, value, _ in all_values(config):
        if isinstance(value, dict):  # a merge would add the default's keys to the saved ones
            value.clear()
    schema: DictConfig = OmegaConf.structured(config)
    return schema


def _apply(
    config: DictConfig, text: str, run: Path, overrides: Sequence[str], free: tuple[str, ...]
) -> None:
    """Applies `text`, one of `overrides`. `free` settings and their keys may always change."""
    if text.startswith("init_from="):
        raise ValueError(
            f"init_from= starts a new run, but {run} has weights of its own; omit init_from= or "
            "resume="
        )
    override = parse_override(text)
    key = override.key_or_group
    if key == "resume" or text.startswith("runtime="):  # `load_config` has applied that
        return
    setting = ".".join(key.split(".")[:2])
    is_free = setting in free
    is_plain = override.type == OverrideType.CHANGE or (is_free and not override.is_delete())
    if override.is_sweep_override() or not is_plain:
        raise ValueError(
            f"{text!r}: only plain section.setting=value can change the settings of {run}"
        )
    if key not in config_groups() and (unknown := explain_unknown([text])):
        raise ValueError(unknown)
    section = key.partition(".")[0]
    if section == "data" and OmegaConf.select(config, key) != override.value():
        raise ValueError(
            f"{key} cannot change for the run in {run}, whose replay buffer is already filled. To "
            f"continue its agent with other data, start a new run with init_from={run}"
        )
    may_change = is_free or section == "runtime" or key in NEVER_FIXED
    if "." in key and may_change and setting not in _settings(config):
        raise ValueError(
            f"{key} does not apply to the run in {run}, which has "
            f"{section}.kind={config[section].kind}; leave it out"
            + (", or add runtime=ray" if section == "runtime" else "")
        )
    if not is_free and (
        (section in FIXED_SECTIONS and key not in NEVER_FIXED)
        or OmegaConf.is_dict(OmegaConf.select(config, key))
        or key not in _settings(config)
    ):
        # A downloaded agent's header is a stranger's text.
        command = None if is_downloaded(run) else new_run_command(run, history(run), overrides)
        raise ValueError(
            f"{key} cannot change for the run in {run}: {' and '.join(FIXED_SECTIONS)} are fixed, "
            "and of the other sections only single settings can change"
            + ("" if command is None else f". To train with it, start a\nnew run:   {command}")
        )
    try:
        OmegaConf.update(config, key, override.value())
    except OmegaConfBaseException as error:
        raise ValueError(f"{text}: {str(error).splitlines()[0]}") from error
    if setting == "env.kwargs":  # the command's arguments also replace those of the evaluation
        for name in key.split(".")[2:3] or cast("dict[str, Any]", override.value()):
            config.evaluation.env_kwargs.pop(name, None)


def _missing(node: Any, prefix: str = "") -> Iterator[str]:
    """Yields the dotted names of required settings that have no value."""
    for key, value in node.items():
        if isinstance(value, dict):
            yield from _missing(value, f"{prefix}{key}.")
        elif value == MISSING:
            yield prefix + key


def _settings(config: DictConfig) -> set[str]:
    """Returns the dotted names of the settings, excluding sections."""
    names = {"seed", "label", "run_dir"}
    for section in map(str, config):
        values = config[section]
        if OmegaConf.is_dict(values):
            names.update(f"{section}.{name}" for name in values)
    return names


register()
