"""`muzero-check-env`: checks whether an environment is suitable for training."""

import sys
from collections.abc import Sequence
from dataclasses import replace
from typing import TYPE_CHECKING

from muzero.cli.command import fail, reporting_errors

if TYPE_CHECKING:
    from muzero.config.environments import EnvConfig


def main(arguments: Sequence[str] | None = None) -> None:
    """Entry point of the command: `muzero-check-env env=gym env.id=my_games:MyGame-v0`."""
    given = list(sys.argv[1:] if arguments is None else arguments)
    if not given or {"-h", "--help"} & set(given):
        print(
            "muzero-check-env env=<kind> [env.<setting>=<value> ...]\n\n"
            "Play random games of an environment and report what is wrong with it. Settings are "
            "those of muzero-train:\n"
            "  muzero-check-env env=open_spiel env.game=hex env.parameters.board_size=5\n"
            "  muzero-check-env env=gym env.id=my_games:MyGame-v0"
        )
        return
    with reporting_errors():
        _check(given)


def _check(settings: Sequence[str]) -> None:
    """Prints the problems of the configured environment, and fails if there are any."""
    from muzero.config.discount import fit_discount
    from muzero.envs.check import check_env, copy_problem, observation_warnings
    from muzero.envs.from_settings import compose_env
    from muzero.envs.interface import DERIVED, with_interface
    from muzero.envs.registry import describe_env, make_env, make_spec, why_no_matches
    from muzero.envs.task.probe import Probe
    from muzero.layouts.registry import game_channels

    config, reason = compose_env(settings)
    if reason and config.env.seats:
        print(f"{config.env.name}: {reason}, so it is checked with env.seats=true")
    env = describe_env(config.env)
    is_game = not env.seats and make_spec(env).num_players == 2
    if is_game and (channels := game_channels(env)):
        print(f"{env.name}: its random moves fit env.channels={channels}, which a run will use")
        config, _ = compose_env([*settings, f"env.channels={channels}"])
        env = describe_env(config.env)
    spec = make_spec(env)
    for note in spec.notes:
        print(f"{spec.name}: {note}")
    if env.seats:
        from muzero.envs.seats import check_seats

        check_seats(make_env(env, 4))
        print("no problem found")
        return
    problems = check_env(env)
    if not problems and env.kind == "gym":
        obstacle = copy_problem(env)
        if obstacle is None:
            print(f"{spec.name}: copies behave like the original, so search.dynamics=rules works")
        elif config.search.dynamics == "rules":
            problems.append(obstacle)
    for problem in problems:
        print(f"- {problem}")
    if problems:
        fail(f"{env.kind}: {len(problems)} problem(s) found")
    task = Probe().describe(fit_discount(replace(config, env=env), spec.max_episode_steps), "any")
    lines = task.lines()[:1] if env.kind == "atari" else task.lines()  # only its layout is probed
    print(f"{spec.name} has {spec.num_players} player(s), and:", *lines, sep="\n  ")
    warnings = observation_warnings(env)
    if env.kind == "gym" and why_no_matches(env, spec) is None:
        warnings += _show_game(with_interface(env, **{DERIVED: task.entry()}))
    if reason:
        warnings.append(f"{reason}, which needs env.seats=true")
    for warning in warnings:
        print(f"- WARNING: {warning}")
    print(f"{len(warnings)} warning(s); training is possible" if warnings else "no problem found")


def _show_game(env: "EnvConfig") -> list[str]:
    """Prints a position of a two-player game as the trainer reads it, and returns its warnings."""
    from muzero.envs.check_rewards import check_rewards
    from muzero.envs.gym.check_game import game_warnings, reading
    from muzero.envs.gym.game import GymGame
    from muzero.envs.registry import make_game

    game = make_game(env)
    assert isinstance(game, GymGame)
    print(reading(game))
    return [*check_rewards(env).warnings, *game_warnings(game)]
