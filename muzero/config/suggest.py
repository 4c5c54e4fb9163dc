"""Suggestions for settings that do not exist."""

import dataclasses
import difflib
import re
import typing
from collections.abc import Iterable, Iterator, Sequence
from functools import cache
from itertools import accumulate

from muzero.config.schema import Config

_KEY = re.compile(r"([A-Za-z_][\w./@]*)=")
_SYNONYMS = {"episodes": "games", "num_episodes": "games", "games": "episodes"}
_REPLACED = {
    "env.preprocessing": "observations are scaled by the bounds of their space; leave it out",
    "env.channels=auto": "set env.channels=detect, first or last",
    "network.encoder=null": "set network.encoder=auto, or name an encoder",
    "network.transition=null": "set network.transition=auto, or name a transition",
    "network.frame_differences": "set network.encoder=motion or network.encoder=conv",
    "network.relative_scales": "action values always use relative scales; leave it out",
    "network.view_channels": "its patches lowered the scores; leave it out",
    "selfplay.exploration": "set selfplay.held_action_rate to hold random actions",
}
"""The advice for settings and values that no longer exist."""
_type_hints = cache(typing.get_type_hints)  # needed again for every override


def setting_names(schema: type, prefix: str = "") -> Iterator[str]:
    """Yields the dotted names of all settings of all kinds; `x.*` stands for a free-form dict."""
    hints = _type_hints(schema)
    for field in dataclasses.fields(schema):
        kind, name = hints[field.name], prefix + field.name
        yield name
        if typing.get_origin(kind) is dict:
            yield name + ".*"
        elif isinstance(kind, type) and dataclasses.is_dataclass(kind):
            for section in (kind, *kind.__subclasses__()):
                yield from setting_names(section, name + ".")


@cache  # every override of every composition looks itself up
def _known_names(schema: type) -> set[str]:
    return set(setting_names(schema))


def explain_unknown(
    arguments: Sequence[str], *, schema: type = Config, groups: Iterable[str] = ()
) -> str | None:
    """Returns an error message for the first key that is neither a setting nor a group, or None.

    `+key=`, `~key` and options such as `--cfg` are left to Hydra.
    """
    known, groups = _known_names(schema), set(groups)
    for match in filter(None, map(_KEY.match, arguments)):
        name = match[1].split("@")[0]
        if advice := _REPLACED.get(name) or _REPLACED.get(match.string):
            return f"{match.string} no longer exists: {advice}"
        if (
            re.split(r"[./]", name)[0] == "hydra"
            or name in known | groups
            or _free_form_parent(name, known)
        ):
            continue
        parent, _, leaf = name.rpartition(".")
        return _message(name, parent, leaf, {k for k in known if not k.endswith("*")}, groups)
    return None


def free_form_parent(argument: str, schema: type = Config) -> str | None:
    """Returns the free-form dict that `argument` sets a key of, or None.

    For `env.parameters.size=5` this is `env.parameters`.
    """
    match = _KEY.match(argument)
    return _free_form_parent(match[1], _known_names(schema)) if match else None


def _free_form_parent(name: str, known: set[str]) -> str | None:
    parents = accumulate(name.split(".")[:-1], "{}.{}".format)
    return next((parent for parent in parents if f"{parent}.*" in known), None)


def _message(name: str, parent: str, leaf: str, known: set[str], groups: set[str]) -> str:
    sections = {k.rpartition(".")[0] for k in known} - {""}
    leaves = {k.rpartition(".")[2] for k in known}
    # Several sections may have a setting of that name; list the closest match first.
    hints = sorted(
        (k for k in known if k.rpartition(".")[2] == leaf),
        key=lambda k: (-difflib.SequenceMatcher(None, name, k).ratio(), k),
    )
    if not hints and parent in sections:
        own = sorted(k for k in known if k.startswith(parent + "."))
        hints = difflib.get_close_matches(name, own, n=2, cutoff=0.8)
    elif not hints:
        hints = difflib.get_close_matches(name, sorted(known | groups), n=3, cutoff=0.7)
        if not hints:  # the section is missing or misspelt as well
            near = difflib.get_close_matches(leaf, sorted(leaves), n=2, cutoff=0.75)
            hints = sorted(k for k in known if k.rpartition(".")[2] in near)
    if _SYNONYMS.get(name) in known:
        hints = [_SYNONYMS[name]]
    message = f"no setting named {name!r}"
    if hints:
        return f"{message}; did you mean {' or '.join(hints[:3])}?"
    if parent in sections:
        names = sorted(k.rpartition(".")[2] for k in known if k.startswith(parent + "."))
        return f"{message}; the section {parent} has {', '.join(names)}"
    if not sections:  # a command's own flat settings
        return f"{message}; the settings are {', '.join(sorted(known))}"
    return f"{message}; the sections are {', '.join(sorted(sections))}"
