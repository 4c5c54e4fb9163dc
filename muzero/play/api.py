"""API endpoints of the web UI: their handlers and fields, independent of HTTP."""

import json
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from functools import singledispatch
from typing import Any

from muzero.play.episode import Episode
from muzero.play.errors import RequestError, Versioned
from muzero.play.insight import compare_lines, tree_children
from muzero.play.session import Session
from muzero.play.view import view

MAX_MOVES = 10_000
Json = dict[str, Any]


def _number(name: str, value: Any) -> int:
    if type(value) is not int or abs(value) > 2**53:
        raise RequestError("bad_value", f"{name} must be an integer")
    return value


def _real(name: str, value: Any) -> float:
    if type(value) not in (int, float) or not abs(value) <= 2**53:
        raise RequestError("bad_value", f"{name} must be a number")
    return float(value)


def short_text(name: str, value: Any) -> str:
    """Validate a field that holds a name."""
    if not isinstance(value, str) or len(value) > 100:
        raise RequestError("bad_value", f"{name} must be a short string")
    return value


def _numbers(name: str, values: Any) -> list[int]:
    if not isinstance(values, list) or any(type(value) is not int for value in values):
        raise RequestError("bad_value", f"{name} must be a list of integers")
    if len(values) > MAX_MOVES:
        raise RequestError(
            "bad_value", f"{name} has {len(values)} entries; the maximum is {MAX_MOVES}"
        )
    return values


def _anything(name: str, value: Any) -> Any:
    return value


@dataclass(frozen=True, slots=True)
class Endpoint:
    """One API endpoint."""

    answer: Callable[..., Any]
    """Handler, called with the session or episode and the fields as keyword arguments."""
    numbers: tuple[str, ...] = ()
    """Names of the required integer fields."""
    optional: Mapping[str, Callable[[str, Any], Any]] = field(default_factory=dict)
    """Validators of the fields that may be missing or null."""

    def checked(self, given: Mapping[str, Any]) -> Json:
        """Return the validated fields; raise RequestError if one is missing, invalid or unknown."""
        fields = {name: value for name, value in given.items() if value is not None}
        kinds = {**dict.fromkeys(self.numbers, _number), **self.optional}
        for name in self.numbers:
            if name not in fields:
                raise RequestError("bad_value", f"{name} is required and must be an integer")
        for name in sorted(given.keys() - kinds.keys()):
            raise RequestError("bad_value", f"unknown field {name[:100]!r}")
        return {name: kinds[name](name, value) for name, value in fields.items()}


def _change(
    game: Session | Episode, version: int, simulations: int | None = None, **others: Any
) -> None:
    game.change(version, num_simulations=simulations, **others)


_RECORD_FIELDS = ("game", "parameters", "learner_step", "simulations", "person", "moves", "returns")
"""The fields of a record besides its actions."""


def _new_game(
    session: Session,
    version: int,
    *,
    seed: int | None = None,
    side: str | None = None,
    actions: list[int] | None = None,
    **record: Any,
) -> None:
    """Start a game after a list of `moves`, or from a record, in which `moves` are only names."""
    if actions is None:
        if record.keys() - {"moves"}:
            raise RequestError(
                "bad_value",
                "a record needs its actions; with hidden information, it has them once the game is "
                "over",
            )
        session.new_game(version, _numbers("moves", record.get("moves", [])), seed, side=side)
        return

    own = json.loads(json.dumps(session.record()))
    for name in ("game", "parameters"):
        if record.get(name, own[name]) != own[name]:
            raise RequestError(
                "bad_value", f"the record is of another game: {name} must be {own[name]!r}"
            )
    session.new_game(version, actions, seed, side=side, is_record=True)


@dataclass(frozen=True, slots=True)
class Api:
    """The endpoints of one page, served under `/api/`."""

    page: str
    """Name of the page's HTML file."""
    reads: Mapping[str, Endpoint]
    """GET endpoints, which never change the game."""
    writes: Mapping[str, Endpoint]
    """POST endpoints, which respond with the new `state`."""
    package: str = "muzero.play"
    """The package whose `page` directory has the page."""


GAME = Api(
    page="index.html",
    reads={
        "state": Endpoint(view, optional={"ply": _number}),
        "record": Endpoint(Session.record),
        "tree": Endpoint(tree_children, ("version", "ply", "node")),
        "lines": Endpoint(compare_lines, ("version", "ply")),
    },
    writes={
        "new": Endpoint(
            _new_game,
            ("version",),
            {"seed": _number, "side": short_text, "actions": _numbers}
            | dict.fromkeys(_RECORD_FIELDS, _anything),
        ),
        "restore": Endpoint(Session.restore, ("version",)),
        "settings": Endpoint(
            _change,
            ("version",),
            {
                "side": short_text,
                "strength": short_text,
                "step": _number,
                "simulations": _number,
                "seconds": _real,
            },
        ),
        "move": Endpoint(Session.play, ("version", "action")),
        "agent": Endpoint(Session.play_agent, ("version",)),
        "undo": Endpoint(Session.undo, ("version",)),
        "analyse": Endpoint(Session.analyse, ("version",), {"ply": _number}),
    },
)
EPISODE = Api(
    page="episode.html",
    reads={"state": Endpoint(Episode.view), "record": Endpoint(Episode.record)},
    writes={
        "new": Endpoint(Episode.restart, ("version",), {"seed": _number}),
        "settings": Endpoint(_change, ("version",), {"step": _number, "simulations": _number}),
        "agent": Endpoint(Episode.advance, ("version",)),
    },
)
Served = Versioned
"""A session or an episode."""


@singledispatch
def api_of(game: Served) -> Api:
    """Return the page and the endpoints that serve `game`. An algorithm may register its own."""
    return EPISODE if isinstance(game, Episode) else GAME


def ask(api: Api, game: Served, name: str, given: Mapping[str, Any]) -> Json:
    """Handle a request to one endpoint of `api`, or raise RequestError."""
    endpoint = api.reads.get(name) or api.writes[name]
    fields = endpoint.checked(given)
    answer: Json = endpoint.answer(game, **fields)
    if name in api.writes:
        # After analysing a position, return the state for that position.
        seen = {"ply": fields["ply"]} if "ply" in fields else {}
        answer = api.reads["state"].answer(game, **seen)
    return answer
