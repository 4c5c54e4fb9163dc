"""Loads OpenSpiel games, validating names and parameters and rejecting unsupported games.

OpenSpiel prints its errors to stderr, so as much as possible is validated before calling it.
"""

import dataclasses
import difflib
from typing import Any

import numpy as np
import pyspiel

from muzero.config.environments import OpenSpielConfig
from muzero.envs.adapter_checks import MAX_PROBE_STEPS, NUM_PROBE_GAMES
from muzero.envs.user_modules import import_user_module


@dataclasses.dataclass(frozen=True, slots=True)
class Probe:
    """Properties that OpenSpiel does not declare, measured in random games."""

    repeats_turns: bool
    """Whether a player moved twice in a row."""
    is_binary: bool
    """Whether all entries of all observation tensors were 0 or 1."""


_PROBES: dict[tuple[type, str, int], Probe] = {}
"""A cache, since a run loads its game dozens of times before it starts."""


def load_game(config: OpenSpielConfig) -> pyspiel.Game:
    """Loads the configured game. With `env.seats`, simultaneous moves become hidden turns.

    Raises:
        ValueError: The game does not exist, a parameter is unknown or has the wrong type, or this
            kind of game is not supported.
    """
    game = load_any_game(config)
    if reason := _unsupported(game, has_seats=config.seats):
        raise ValueError(f"env.game={config.game} cannot be learned by this trainer: {reason}")
    if game.get_type().dynamics == pyspiel.GameType.Dynamics.SIMULTANEOUS:
        return pyspiel.convert_to_turn_based(game)
    return game


def load_any_game(config: OpenSpielConfig) -> pyspiel.Game:
    """Loads the game as OpenSpiel defines it, even if it is not supported."""
    name, given = _split(config.game)
    for key in given.keys() & config.parameters.keys():
        if given[key] != config.parameters[key]:
            raise ValueError(
                f"env.game={config.game} and env.parameters.{key}={config.parameters[key]} "
                f"contradict each other; give {key} once"
            )
    game_type = _find(name)
    parameters = _parameters(
        name, given | dict(config.parameters), game_type.parameter_specification
    )
    try:
        game = pyspiel.load_game(game_type.short_name, parameters)
        game.new_initial_state()  # some parameters are rejected only here
    except pyspiel.SpielError as error:
        raise ValueError(
            f"env.game={config.game} rejects env.parameters={parameters}: {error}"
        ) from error
    return game


def sample_chance(state: pyspiel.State, rng: np.random.Generator) -> int:
    """Samples chance outcomes in `state` until a player is to move or the game is over.

    Returns the last outcome, or -1 if `state` was not a chance node.
    """
    chosen = -1
    while state.is_chance_node():
        outcomes = state.chance_outcomes()
        draw = rng.random()
        chosen = outcomes[-1][0]  # rounding may leave `draw` positive after the last outcome
        for action, probability in outcomes:
            draw -= probability
            if draw < 0:
                chosen = action
                break
        state.apply_action(chosen)
    return chosen


def probe(game: pyspiel.Game) -> Probe:
    """Plays a fixed set of random games. Raises ValueError if one has no legal action."""
    key = type(game), str(game), NUM_PROBE_GAMES
    if key not in _PROBES:
        _PROBES[key] = _measure(game)
    return _PROBES[key]


def _measure(game: pyspiel.Game) -> Probe:
    from open_spiel.python.observation import make_observation

    rng = np.random.default_rng(0)
    observer = make_observation(game)
    repeats_turns, is_binary = False, True
    for _ in range(NUM_PROBE_GAMES):
        state, mover = game.new_initial_state(), None
        sample_chance(state, rng)
        for _ in range(MAX_PROBE_STEPS):
            if state.is_terminal():
                break
            repeats_turns |= mover == state.current_player()
            mover = state.current_player()
            observer.set_from(state, mover)
            is_binary = is_binary and np.array_equal(observer.tensor, observer.tensor != 0)
            legal = state.legal_actions()
            if not legal:
                raise ValueError(
                    f"env.game={game}: a player has no legal action, and the game is not over"
                )
            state.apply_action(legal[rng.integers(len(legal))])
            sample_chance(state, rng)
    return Probe(repeats_turns, is_binary)


def _split(text: str) -> tuple[str, dict[str, Any]]:
    """Splits a game string such as `go(board_size=5)` into its name and parameters."""
    name, bracket, inner = text.replace(" ", "").partition("(")
    if not bracket:
        return text, {}
    named = all("=" in item for item in inner[:-1].split(",")) or inner == ")"
    if not named or inner.count("(") + 1 != inner.count(")") or not inner.endswith(")"):
        raise ValueError(
            f"env.game={text} cannot be read; write the parameters as OpenSpiel does, such as "
            "go(board_size=5,komi=6.5)"
        )
    given: dict[str, Any] = pyspiel.game_parameters_from_string(f"{name}({inner}")
    del given["name"]
    return name, given


def _find(name: str) -> pyspiel.GameType:
    """Returns the registered game `name`. For `module:name`, imports the module first."""
    module, _, short_name = name.rpartition(":")
    if module:
        import_user_module(module, f"env.game={name}")
    types = {game_type.short_name: game_type for game_type in pyspiel.registered_games()}
    if short_name in types:
        return types[short_name]
    close = difflib.get_close_matches(short_name, types, n=3)
    hint = f"; did you mean {', '.join(close)}?" if close else ""
    raise ValueError(f"env.game={name} is not a game of OpenSpiel{hint}")


def _parameters(game: str, given: dict[str, Any], defaults: dict[str, Any]) -> dict[str, Any]:
    """Converts `given` to OpenSpiel's types. Raises ValueError for invalid parameters."""
    unknown = sorted(set(given) - set(defaults))
    if unknown:
        raise ValueError(
            f"env.parameters: {game} has no {', '.join(unknown)}; "
            f"it has {', '.join(sorted(defaults)) or 'no parameters'}"
        )
    values = dict(given)
    for name, value in given.items():
        default = defaults[name]
        if isinstance(default, float) and type(value) is int:
            values[name] = float(value)  # OpenSpiel rejects komi=7
        elif isinstance(default, bool | int | float | str) and type(value) is not type(default):
            raise ValueError(
                f"env.parameters.{name}={value!r} must be of type {type(default).__name__} "
                f"(as its default, {default!r})"
            )
    return values


def why_seats(game: pyspiel.Game) -> str | None:
    """Returns the reason why the search cannot play this game; None if it can."""
    game_type, kinds = game.get_type(), pyspiel.GameType
    if game_type.dynamics != kinds.Dynamics.SEQUENTIAL:
        return "players move simultaneously"
    if game_type.information != kinds.Information.PERFECT_INFORMATION:
        return "players have hidden information"
    if game.num_players() > 2:
        return f"it has {game.num_players()} players"
    if game.num_players() == 2 and game_type.utility != kinds.Utility.ZERO_SUM:
        return "it is not zero-sum"
    return None


def _unsupported(game: pyspiel.Game, *, has_seats: bool) -> str | None:
    """Returns the reason why this game is not supported; None if it is."""
    game_type, kinds = game.get_type(), pyspiel.GameType
    if game_type.dynamics == kinds.Dynamics.MEAN_FIELD:
        return "it is a mean-field game, which has a distribution of players instead of seats"
    if game_type.chance_mode == kinds.ChanceMode.SAMPLED_STOCHASTIC:
        return (
            "it samples its chance events internally, so games can be neither seeded nor restored"
        )
    if not has_seats and (reason := why_seats(game)):
        return f"{reason}, which needs algorithm=seats (env.seats=true)"
    recalls = has_seats and game_type.provides_information_state_tensor
    if not (recalls or game_type.provides_observation_tensor):
        return "it has no observation tensor"
    return None
