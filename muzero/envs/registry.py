"""Creates environments from their settings, importing only the adapter that is needed."""

import importlib
from dataclasses import replace
from typing import TYPE_CHECKING, Any, overload

from muzero.config.checks.single import field_problems
from muzero.config.environments import AtariConfig, EnvConfig, GymConfig, OpenSpielConfig
from muzero.envs.base import BatchedEnv, EnvSpec
from muzero.envs.display import Reader
from muzero.envs.game import Game, GameFrames, is_gym_game
from muzero.envs.interface import (
    INHERITED,
    as_trained,
    describe_spec,
    saved_interface,
    with_interface,
)
from muzero.envs.states import ChanceRules
from muzero.envs.tracked import TrackedEnv
from muzero.host.extras import install_extra
from muzero.layouts.registry import tracked_layout

if TYPE_CHECKING:
    from muzero.envs.open_spiel.rules import OpenSpielRules

# kind -> module, class, required package, install command
_ADAPTERS = {
    "open_spiel": (
        "muzero.envs.open_spiel.batched",
        "OpenSpielEnv",
        "pyspiel",
        "pip install open-spiel",
    ),
    "gym": ("muzero.envs.gym.batched", "make_batch", "gymnasium", "pip install gymnasium"),
    "atari": ("muzero.envs.atari", "AtariEnv", "ale_py", install_extra("atari")),
}
_SEAT_MODULES = {
    "open_spiel": "muzero.envs.open_spiel.seats",
    "gym": "muzero.envs.gym.pettingzoo_seats",
}
"""The adapters for `env.seats`, whose `make_batch` takes the place of the class."""


def make_env(config: EnvConfig, batch_size: int, *, pausable: bool = False) -> BatchedEnv:
    """Creates a batch of `batch_size` environments. Call `reset` before stepping it.

    Args:
        pausable: Prepares Atari's emulators for `PausableEnv`. Other adapters ignore it.

    Raises:
        ValueError: A setting is invalid, the environment is unsupported, or a package is missing.
    """
    if batch_size < 1:
        raise ValueError(f"batch_size={batch_size} must be at least 1")
    if config.tracker:
        spec = make_spec(config)
        return TrackedEnv(make_screens(config, batch_size), spec)
    module, class_name = _adapter(config)
    options = {"pausable": pausable} if isinstance(config, AtariConfig) else {}
    env: BatchedEnv = getattr(module, class_name)(config, batch_size, **options)
    return env


def make_screens(config: EnvConfig, batch_size: int) -> BatchedEnv:
    """Creates environments whose frames are the screens that a tracker reads."""
    if isinstance(config, GymConfig):
        return make_env(untracked(config), batch_size)
    from muzero.envs.atari_screens import AtariScreens

    assert isinstance(config, AtariConfig)
    return AtariScreens(config, batch_size)


def untracked[AnyConfig: EnvConfig](config: AnyConfig) -> AnyConfig:
    """Returns the settings under which an adapter's observations pass through no tracker."""
    changes: dict[str, Any] = {config.tracker: False} if config.tracker else {}
    return replace(config, **changes)


def _tracked_spec(config: EnvConfig, module: Any) -> EnvSpec:
    spec: EnvSpec = module.make_spec(config)
    layout = tracked_layout(config)
    return spec if layout is None else layout.tracked_spec(config, spec)


def make_spec(config: EnvConfig) -> EnvSpec:
    """Returns the environment's spec without keeping it open. Raises as `make_env` does."""
    module, _ = _adapter(config)
    return as_trained(config, _tracked_spec(config, module))


def why_seats(config: EnvConfig) -> str | None:
    """Returns the reason why the environment needs `env.seats`, or None if it does not."""
    _adapter(config)  # raises if a package is missing
    if isinstance(config, OpenSpielConfig):
        from muzero.envs.open_spiel import loading

        return loading.why_seats(loading.load_any_game(config))
    if isinstance(config, GymConfig):
        from muzero.envs.gym import pettingzoo_seats

        return pettingzoo_seats.why_seats(config)
    return None


def has_two_players(env: EnvConfig) -> bool:
    """Decides without the checks of `describe_env`, which a single-player run would repeat."""
    if not isinstance(env, GymConfig):
        return isinstance(env, OpenSpielConfig) and make_spec(env).num_players == 2
    if env.num_players == 2:
        return True
    from muzero.envs.gym.players import shows_two_players  # other environments need no Gymnasium

    return shows_two_players(env)


def describe_env[AnyConfig: EnvConfig](config: AnyConfig) -> AnyConfig:
    """Returns `config` for a new run, with `env.interface` describing the environment as it is now.

    Only the entries that the run takes from `init_from` are kept.

    Raises:
        ValueError: As `make_env` does, and for an environment that a new run must not train on.
    """
    inherited = saved_interface(config).get(INHERITED)
    config = replace(config, interface=None)
    module, _ = _adapter(config)
    if isinstance(config, GymConfig) or config.seats:
        config = module.describe_env(config)
    if inherited:
        config = with_interface(config, **inherited, **{INHERITED: inherited})
    return with_interface(config, spec=describe_spec(config, _tracked_spec(config, module)))


def why_no_matches(config: EnvConfig, spec: EnvSpec) -> str | None:
    """Returns a clause that says why `make_game` cannot serve matches, or None if it can."""
    if config.seats:
        return "it is played with env.seats=true"
    if spec.num_players != 2:
        return "it has one player"
    if spec.is_batched:
        return "it is a batched simulator"
    return "its actions are vectors" if spec.actions.is_row else None


def make_game(config: EnvConfig) -> Game:
    """Returns an OpenSpiel game, or a two-player game of Gymnasium or PettingZoo.

    Raises:
        ValueError: The environment cannot be created, or is no such game.
    """
    if isinstance(config, OpenSpielConfig):
        from muzero.envs.open_spiel.loading import load_game

        game: Game = load_game(config)
        return game
    from muzero.envs.gym.game import GymGame

    return GymGame(*_gym_game(config))


def make_game_frames(config: EnvConfig) -> GameFrames:
    """Returns the converter from positions of `make_game` to the frames of this config."""
    if isinstance(config, OpenSpielConfig):
        from muzero.envs.open_spiel.frames import OpenSpielFrames

        return OpenSpielFrames(make_game(config), config)
    from muzero.envs.gym.game import GymFrames

    return GymFrames(*_gym_game(config))


def make_reader(game: Game) -> Reader:
    """Returns what prepares the positions of a result of `make_game` for display."""
    if is_gym_game(game):
        from muzero.envs.gym.display import GymReader

        return GymReader(game)
    from muzero.envs.open_spiel.games.display import BoardReader

    return BoardReader(game)


def _gym_game(config: EnvConfig) -> tuple[GymConfig, EnvSpec]:
    spec = make_spec(config)
    if reason := why_no_matches(config, spec):
        raise ValueError(f"{spec.name} cannot be played against an opponent, because {reason}")
    assert isinstance(config, GymConfig)
    return config, spec


@overload
def make_rules(config: OpenSpielConfig, *, num_samples: int = ...) -> "OpenSpielRules": ...
@overload
def make_rules(config: EnvConfig, *, num_samples: int = ...) -> ChanceRules: ...
def make_rules(config: EnvConfig, *, num_samples: int = 8) -> ChanceRules:
    """Returns the simulator of the configured environment, for `search.dynamics=rules`.

    Args:
        num_samples: Outcomes sampled for each action of a stochastic Gymnasium environment.

    Raises:
        ValueError: As `make_env` does, and for Atari.
    """
    _adapter(config)  # raises if a package is missing
    if config.seats:
        raise ValueError(
            "search.dynamics=rules would show a seat the true state of a game with env.seats=true; "
            "set search.dynamics=learned"
        )
    if isinstance(config, OpenSpielConfig):
        from muzero.envs.open_spiel.rules import OpenSpielRules

        return OpenSpielRules(config)
    if isinstance(config, GymConfig):
        from muzero.envs.gym.rules import GymRules

        return GymRules(config, make_spec(config), num_samples)
    raise ValueError(
        "search.dynamics=rules needs an OpenSpiel game or a Gymnasium environment that can be "
        f"copied; env.kind is {config.kind!r}: set search.dynamics=learned"
    )


def _adapter(config: EnvConfig) -> tuple[Any, str]:
    if config.kind not in _ADAPTERS:
        raise ValueError(f"env.kind={config.kind!r} must be one of {', '.join(_ADAPTERS)}")
    if problems := list(map(str, field_problems(config, "env."))):  # for configs built in Python
        raise ValueError("\n".join(problems))
    module, class_name, package, install = _ADAPTERS[config.kind]
    if config.seats:
        if config.kind not in _SEAT_MODULES:
            raise ValueError(f"env.kind={config.kind} has one player; set env.seats=false")
        module, class_name = _SEAT_MODULES[config.kind], "make_batch"
    try:
        return importlib.import_module(module), class_name
    except ModuleNotFoundError as error:
        if error.name is None or error.name.partition(".")[0] != package:
            raise
        raise ValueError(
            f"env.kind={config.kind} needs the package {package}, which is missing: {install}"
        ) from error
