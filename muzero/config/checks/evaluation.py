"""Checks of the `evaluation` and `gatekeeping` sections."""

import difflib
from collections.abc import Iterator
from pathlib import Path

from muzero.config.checks.facts import Facts
from muzero.config.checks.problem import Problem
from muzero.config.limits import Range
from muzero.config.schema import Config
from muzero.host import engine_command
from muzero.host.builtin_agents import PREFIX, builtin_agents

_COUNTED = {"rollout": "simulations", "alphabeta": "moves"}
_FIXED = ("random", "perfect")


def evaluation_problems(config: Config) -> Iterator[Problem]:
    """Yields each problem in the `evaluation` section."""
    minimum, games = config.evaluation.min_distinct_games, config.evaluation.games
    if minimum is not None and 0 < games < minimum:
        yield Problem(
            "evaluation.min_distinct_games",
            f"is {minimum}",
            f"it must be at most evaluation.games, {games}",
            limits={"evaluation.games": Range(minimum)},
        )
    if config.evaluation.env_kwargs and config.env.kind != "gym":
        yield Problem(
            "evaluation.env_kwargs",
            f"is set, but env.kind={config.env.kind} has no env.kwargs",
            "remove it, and give muzero-evaluate the other settings of the game",
        )
    builtin = [PREFIX + name for name in builtin_agents()]
    for opponent in config.evaluation.opponents:
        kind, colon, number = opponent.partition(":")
        if kind in _COUNTED and colon:
            if not (number.isdecimal() and int(number) >= 1):
                yield Problem(
                    "evaluation.opponents",
                    f"has {opponent!r}",
                    f"after {kind}: comes a number of {_COUNTED[kind]}, at least 1",
                )
        elif opponent.startswith(engine_command.PREFIXES):
            # Whether it is installed is checked later: playing against a run needs no engine.
            try:
                engine_command.split_command(opponent)
            except ValueError as error:
                yield Problem("evaluation.opponents", "has an invalid engine", str(error))
        elif opponent.startswith(engine_command.PYTHON):
            if opponent.count(":") != 2:
                yield Problem(
                    "evaluation.opponents",
                    f"has {opponent!r}",
                    "name a function as python:<module>:<function>",
                )
        elif engine_command.is_gnubg(opponent):
            try:
                engine_command.gnubg_plies(opponent)
            except ValueError as error:
                yield Problem("evaluation.opponents", "has an invalid engine", str(error))
        elif opponent not in (*_FIXED, *builtin) and not (Path(opponent) / "config.yaml").is_file():
            known = [*_FIXED, "rollout:100", "alphabeta:4", engine_command.GNUBG, *builtin]
            near = difflib.get_close_matches(opponent, known, n=1)
            yield Problem(
                "evaluation.opponents",
                f"has {opponent!r}, which is neither random, rollout:<simulations>, "
                "alphabeta:<depth>, perfect, gnubg, gtp:<command>, uci:<command>, "
                f"python:<module>:<function> nor a run (a directory, or {', '.join(builtin)})",
                f"did you mean {near[0]}?" if near else "name one of those",
            )


def comparison_problems(config: Config, facts: Facts) -> Iterator[Problem]:
    """Yields a problem if the run cannot compare its search with its policy."""
    evaluation = config.evaluation
    if not evaluation.compared_simulations:
        return
    lack = None
    if (facts.num_players or 1) > 1:
        lack = "the game has several players"
    elif evaluation.graph_simulations:
        lack = f"evaluation.graph_simulations is {evaluation.graph_simulations}"
    if lack:
        yield Problem(
            "evaluation.compared_simulations",
            f"is {evaluation.compared_simulations}, but {lack}: it compares the scores of a single "
            "player's tree search",
            "set it to 0",
        )


def gatekeeping_problems(config: Config, facts: Facts) -> Iterator[Problem]:
    """Yields each problem with the matches between a run's own weights."""
    lack = None
    if config.env.kind == "atari":
        lack = f"env.kind is {config.env.kind!r}"
    elif facts.num_players == 1:
        lack = "this environment has one player"
    elif facts.has_action_rows:
        lack = "the actions are vectors"
    need = "matches need a two-player game with discrete actions"
    if config.evaluation.elo and (lack or config.env.seats):
        lack_of_elo = lack or "env.seats is true"
        yield Problem("evaluation.elo", f"is true, but {lack_of_elo}: {need}", "set it to false")
    gate = config.gatekeeping
    if gate.interval == 0:
        return
    name = f"gatekeeping.interval is {gate.interval}"
    if lack:
        problem = f"is {gate.interval}, but {lack}: gatekeeping {need}"
        yield Problem("gatekeeping.interval", problem, "set the interval to 0")
    if gate.games % 2 == 1:
        yield Problem(
            "gatekeeping.games",
            f"is {gate.games}",
            "it must be even, since every opening is played once from each side: use "
            f"{gate.games + 1}",
        )
    age = config.replay.max_behaviour_age
    if age is not None:
        yield Problem(
            "replay.max_behaviour_age",
            f"is {age} and {name}: while candidates are rejected, data from the accepted weights "
            "would become too old to sample and training would block",
            "set max_behaviour_age to null",
        )
