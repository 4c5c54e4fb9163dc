"""Parses `key=value` arguments into a dataclass, for the commands that do not use Hydra."""

import dataclasses
import shlex
import typing
from collections.abc import Sequence
from typing import Any

from omegaconf import MISSING, OmegaConf
from omegaconf.errors import OmegaConfBaseException

from muzero.config.describe import field_sentences
from muzero.config.store import parse_override
from muzero.config.suggest import explain_unknown, setting_names
from muzero.host.literal import is_quoted, split_list
from muzero.storage.runs import run_exists


def parse_arguments[Schema](
    arguments: Sequence[str], schema: type[Schema], *, program: str, overrides: bool = True
) -> tuple[Schema, list[str]]:
    """Returns the command's own settings, and the config overrides for `load_config`.

    A key with a dot, such as `search.num_simulations=64`, is an override, unless `overrides` is
    False. `--help` prints the settings' descriptions and exits.

    Raises:
        ValueError: A key is unknown, a value has the wrong type, or a required setting is missing.
    """
    if {"-h", "--help"} & set(arguments):
        print(help_text(schema, program, overrides))
        raise SystemExit(0)
    node, run_overrides = OmegaConf.structured(schema), []
    hints = typing.get_type_hints(schema)
    for argument in arguments:
        if argument.startswith("-") or "=" not in argument:
            instead = (
                shlex.quote(f"run={argument}")
                if "run" in hints and run_exists(argument)
                else "key=value"
            )
            raise ValueError(
                f"{argument!r} is not understood; write {instead}, or --help for a list"
            )
        key = argument.partition("=")[0]
        if overrides and ("." in key or key == "seed") and key not in set(setting_names(schema)):
            if message := explain_unknown([argument]):
                raise ValueError(message)
            run_overrides.append(argument)
            continue
        if message := explain_unknown([argument], schema=schema):
            raise ValueError(message)
        value = _value_of(argument, hints[key])
        try:
            OmegaConf.update(node, key, value)
        except OmegaConfBaseException as error:
            raise ValueError(f"{argument}: {str(error).splitlines()[0]}") from error
    if missing := sorted(OmegaConf.missing_keys(node)):
        key = missing[0]
        sentence = field_sentences(schema).get(key, "")
        raise ValueError(f"{key} has no value; give one with {key}=... ({sentence.rstrip('.')})")
    settings = OmegaConf.to_object(node)
    assert isinstance(settings, schema)
    return settings, run_overrides


def _value_of(argument: str, hint: Any) -> Any:
    """Parses a value: text literally, because it may be a path, and anything else as Hydra does.

    A single item is accepted for a list.
    """
    key, _, text = argument.partition("=")
    is_list = text.startswith("[") and text.endswith("]")
    item = next((typing.get_args(kind)[0] for kind in _kinds(hint) if _is_list(kind)), None)
    if item is not None and not is_list and text not in ("", "null"):
        return [_value_of(argument, item)]
    if item is str or (hint is Any and is_list):
        if is_list:
            return [_value_of(f"{key}={item}", str) for item in split_list(text)]
    elif hint in (str, str | None, Any) and text != "null" and not is_quoted(text):
        return text
    return parse_override(argument).value()


def _kinds(hint: Any) -> tuple[Any, ...]:
    """Returns the members of a union type: `int | None` has two."""
    return (hint,) if _is_list(hint) else typing.get_args(hint)


def _is_list(hint: Any) -> bool:
    """Whether a type is `list[...]`."""
    return typing.get_origin(hint) is list


def help_text(schema: type, program: str, overrides: bool = True) -> str:
    """Formats the usage, with each setting's description and default."""
    sentences = field_sentences(schema)
    purpose = (schema.__doc__ or "").strip().splitlines()[0]
    fields = dataclasses.fields(schema)
    required = [f"{field.name}=..." for field in fields if default_of(field) == MISSING]
    lines = [" ".join([program, *required, "[setting=value ...]"]), "", purpose, ""]
    hints = typing.get_type_hints(schema)
    width = max((len(field.name) for field in fields), default=0)
    for field in fields:
        value = default_of(field)
        default = "required" if value == MISSING else f"default {show(value)}"
        lines.append(
            f"  {field.name:<{width}}  {sentences.get(field.name, '')} "
            f"[{type_name(hints[field.name])}, {default}]"
        )
    if overrides:
        lines += ["", "Settings of the run's config can be changed too: search.num_simulations=64"]
    return "\n".join(lines)


def default_of(field: "dataclasses.Field[Any]") -> Any:
    """Returns a field's default, or MISSING if the field is required."""
    if field.default_factory is not dataclasses.MISSING:
        return field.default_factory()
    return MISSING if field.default is dataclasses.MISSING else field.default


def show(value: Any) -> str:
    """Formats a value as it is written on the command line."""
    if value is None:
        return "null"
    if isinstance(value, bool):
        return str(value).lower()
    if isinstance(value, list):
        return f"[{', '.join(map(show, value))}]"
    return str(value)


def type_name(hint: Any) -> str:
    """Formats a type for the documentation: `int`, `list[float]`, `int or null`."""
    if hint is type(None):
        return "null"
    arguments = typing.get_args(hint)
    if typing.get_origin(hint) in (list, dict):
        return f"{typing.get_origin(hint).__name__}[{', '.join(map(type_name, arguments))}]"
    if arguments:
        return " or ".join(map(type_name, arguments))
    return "any" if hint is Any else str(hint.__name__)
