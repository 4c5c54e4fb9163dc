"""Tests a layout whose evidence is not decisive, in a short race against one that needs none.

Each contender is the run's own command, resolved for one layout and a small part of the budget. The
two train one after the other in this process, and then play a match. See docs/methods.md.
"""

import logging
import math
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

from torch import Tensor

from muzero.config.runtime import RuntimeConfig
from muzero.config.schema import Config, LoggerConfig
from muzero.config.store import CONFIG_FILE, history, save_config
from muzero.envs.copy_failures import CopyGuard
from muzero.envs.interface import RACE, TASK, saved_interface, saved_layout, with_interface
from muzero.envs.registry import make_game, make_spec, why_no_matches
from muzero.evaluation.arena import GameRecord, MatchResult, draw_setups, play_games
from muzero.evaluation.progress import note_stage, showing_progress
from muzero.layouts.base import Hypothesis
from muzero.metrics.stopwatch import working_seconds
from muzero.runtime.assembly.components import Builder
from muzero.runtime.assembly.initial_weights import InitialWeights
from muzero.runtime.assembly.seeds import Role, role_number
from muzero.runtime.local import LocalRuntime
from muzero.runtime.periodic_evaluation.evaluator import evaluated_env
from muzero.runtime.players import agent_player
from muzero.runtime.signals import GracefulStop, StopRequested, interruptible
from muzero.train.resolve.command import with_values
from muzero.train.resolve.order import Resolver
from muzero.train.warm_start import match_tensors
from muzero.weights import copy_state

logger = logging.getLogger(__name__)

FRACTION = 0.05
"""Of the budget, for each contender."""
MIN_MINUTES, MIN_STEPS = 8.0, 4_000
"""With a smaller budget, the contenders would hardly have begun to learn."""
MAX_MINUTES, MAX_STEPS = 60.0, 25_000
"""A larger budget gets the race of this one, since the rest of its hardware waits."""
NUM_GAMES, FIRST_POSITIONS = 32, 256
"""With the usual numbers, a game in Python could take the whole race to fill the buffer."""
LEAST_STEPS = 20
"""A contender with fewer learner steps shows nothing, and would hardly learn in the whole run."""
CLEARLY_FASTER = 2
"""Such a contender loses to one that has enough steps, and at least this many times its own."""
POINTS_TO_KEEP, POINTS_TO_ADOPT = 0.45, 0.55
"""What the hypothesis needs if it is the likelier layout, and if it is not. A tie changes nothing,
since a small network starts faster but need not stay ahead.
"""
POINTS_WITH_SYMMETRIES = 0.35
"""To keep a layout whose axes have passed the test of a rotation or a reflection."""
ONE_MOVE = {"selfplay.max_depth": 1, "search.num_chance_samples": 2}
"""Both sides value every legal move once. Their own searches differ more than their networks do."""
SIMULATIONS = 1
OPENING_MOVES = 4
GAMES_PER_ROUND, MAX_ROUNDS = 32, 8
LONGEST_GAME = 8.0
"""In lengths of a random game, with room for the moves of chance. A longer game is a draw."""


class Contender(NamedTuple):
    """A trained side of the race."""

    builder: Builder
    weights: dict[str, Tensor]
    num_steps: int


class Plan(NamedTuple):
    """How a new run settles an uncertain layout."""

    races: bool
    text: str


def plan_race(resolver: Resolver, config: Config) -> Plan | None:
    """Returns the plan for the config that `resolver` has returned, or None if it is certain."""
    if (hypothesis := resolver.hypothesis) is None or config.resume:
        return None
    doubt = f"The layout {hypothesis.layout} is uncertain, because {hypothesis.doubt}."
    if (obstacle := _obstacle(config)) is None:
        return Plan(True, f"{doubt} A short race against the layout {hypothesis.rival} decides")
    return Plan(
        False,
        f"{doubt} The run uses {_layout(config)} without a race, because {obstacle}; "
        f"network={_other(hypothesis, config)} selects the other layout",
    )


def race(resolver: Resolver, config: Config) -> Config:
    """Races the layouts of the new run that `resolver` has resolved, and saves the winner's config.

    Raises:
        KeyboardInterrupt: A signal has asked to stop.
    """
    hypothesis = resolver.hypothesis
    assert hypothesis is not None
    default, other = _layout(config), _other(hypothesis, config)
    start = working_seconds()
    try:
        with _quiet():
            configs = {default: config, other: resolver.adapt_again(other)}
            short = {name: _shortened(resolver, name, each) for name, each in configs.items()}
    except ValueError as error:
        logger.info("There is no race, because the command does not suit %s: %s", other, error)
        return config
    if _layout(short[other]) != other:
        logger.info("There is no race, because the command's settings rule out %s", other)
        return config

    guard = CopyGuard(tolerates=config.search.switches_dynamics)
    with _stoppable(), showing_progress("race"), guard.catching():
        contenders = {name: _train(name, each) for name, each in short.items()}
        first, second = contenders[hypothesis.layout], contenders[hypothesis.rival]
        needed = POINTS_TO_ADOPT
        if hypothesis.layout == default:
            needed = POINTS_WITH_SYMMETRIES if first.builder.spec.symmetries else POINTS_TO_KEEP
        steps = {name: each.num_steps for name, each in contenders.items()}
        has_learned = min(steps.values()) >= LEAST_STEPS
        points, num_games = _match(first, second, needed) if has_learned else (None, 0)
    if guard.failure:
        logger.warning("The run uses %s without a race, because %s", default, guard.failure)
        return config

    own, rival = (f"{name} ({steps[name]:,} learner steps)" for name in hypothesis[:2])
    if points is None:
        is_faster = steps[other] >= max(LEAST_STEPS, CLEARLY_FASTER * steps[default])
        winner = other if is_faster else default
        reason = f"{winner} is {'much faster' if is_faster else 'the default'}"
        outcome = f"{own} and {rival} did not both learn enough for a match, and {reason}"
    else:
        winner = hypothesis.layout if points >= needed else hypothesis.rival
        outcome = (
            f"{own} took {points:.0%} of the points of {num_games} games against {rival}, and "
            f"needed {needed:.0%}"
        )
    if winner != default:
        config = replace(resolver.complete(resolver.adapt_again(winner)), run_dir=config.run_dir)

    result = {
        "summary": f"The run uses {winner}: {outcome}.",
        "points": points,
        "games": num_games,
        "learner_steps": steps,
    }
    if (minutes := config.runtime.minutes) is not None:
        result["minutes"] = round(min((working_seconds() - start) / 60.0, minutes / 2), 2)
    config = replace(config, env=with_interface(config.env, **{RACE: result}))
    _replace_saved(config)
    return _continuing(config, contenders[winner])


def _obstacle(config: Config) -> str | None:
    """Returns a clause that says why a run cannot race, or None."""
    minutes = config.runtime.minutes
    is_short = config.learner.num_steps < MIN_STEPS if minutes is None else minutes < MIN_MINUTES
    is_async = getattr(config.env, "vectorization", None) == "async"
    reasons = {
        "its moves would exceed replay.max_env_steps": config.replay.max_env_steps is not None,
        "the run has recorded data": config.data.paths,
        "the players of a league need the same network": config.league.folder is not None,
        "env.vectorization=async keeps the games in other processes": is_async,
        "the game cannot play matches": why_no_matches(config.env, make_spec(config.env)),
        f"its budget is below {MIN_MINUTES:g} minutes or {MIN_STEPS:,} learner steps": is_short,
    }
    return next((reason for reason, applies in reasons.items() if applies), None)


def _layout(config: Config) -> str:
    layout = saved_layout(config.env)
    return layout.name if layout and layout.has_network(config.network) else "none"


def _other(hypothesis: Hypothesis, config: Config) -> str:
    return hypothesis.rival if _layout(config) == hypothesis.layout else hypothesis.layout


def _shortened(resolver: Resolver, layout: str, whole: Config) -> Config:
    """Returns the config of a contender, given that of a whole run with its layout."""
    minutes = whole.runtime.minutes
    runtime = RuntimeConfig(
        # A cluster's device need not exist on this machine.
        device="auto" if getattr(whole.runtime, "address", None) else whole.runtime.device,
        minutes=minutes and FRACTION * min(minutes, MAX_MINUTES),
    )
    settings = {
        "runtime": runtime,
        "logger": LoggerConfig(tensorboard=False),
        "learner.replicas": 1,
        "evaluation.games": 0,
        "evaluation.elo": False,
        "evaluation.play_leaves": 0,
        "gatekeeping.interval": 0,
    }
    if minutes is None:
        settings["learner.num_steps"] = round(FRACTION * min(whole.learner.num_steps, MAX_STEPS))
    config = resolver.complete(resolver.adapt_again(layout, settings))
    first_batches = max(FIRST_POSITIONS, config.learner.batch_size)
    return with_values(
        config,
        {
            "selfplay.num_games": min(config.selfplay.num_games, NUM_GAMES),
            "replay.min_size": min(config.replay.min_size, first_batches),
            # It keeps the dynamics that it begins with, so it need not measure its model.
            "search.switches_dynamics": False,
            "selfplay.model_check_fraction": 0.0,
        },
    )


def _train(name: str, config: Config) -> Contender:
    note_stage(f"training {name}")
    with TemporaryDirectory() as folder, LocalRuntime(config, Path(folder)) as runtime:
        runtime.rehearse()
        weights = copy_state(runtime.learner.acting_weights())
        return Contender(Builder.of(config), weights, runtime.learner_step)


def _match(first: Contender, second: Contender, needed: float) -> tuple[float, int]:
    """Returns the first one's fraction of the points, and the number of distinct games.

    It ends early when that is clearly above or below `needed`, or has taken a contender's time.
    """
    note_stage("the match")
    players = []
    for builder, weights, num_steps in (first, second):
        builder = Builder.of(with_values(builder.config, ONE_MOVE))
        agent = builder.agent(GAMES_PER_ROUND, SIMULATIONS)
        agent.model.load(weights, num_steps)
        players.append(agent_player(builder, agent))
    config = first.builder.config
    game = make_game(evaluated_env(config))
    seed = role_number(config, Role.RACE)
    count = GAMES_PER_ROUND * MAX_ROUNDS
    setups = draw_setups(game, games=count, max_opening_moves=OPENING_MOVES, seed=seed)
    max_moves = round(LONGEST_GAME * saved_interface(config.env)[TASK]["game_length"])
    deadline = working_seconds() + 60.0 * (config.runtime.minutes or math.inf)

    records: list[GameRecord] = []
    for begin in range(0, count, GAMES_PER_ROUND):
        some = setups[begin : begin + GAMES_PER_ROUND]
        records += play_games(players[0], players[1], game, some, max_moves=max_moves)
        match = MatchResult(records)
        games, points = match.distinct(), match.points()
        is_clear = abs(points - needed) > 1.0 / math.sqrt(len(games))  # two standard errors
        if is_clear or working_seconds() > deadline:
            break
    return points, len(games)


def _continuing(config: Config, winner: Contender) -> Config:
    """Starts the run from the winner's weights, unless its longer budget has another network."""
    fitting, skipped = match_tensors(winner.weights, Builder.of(config).network().state_dict())
    return config if skipped else replace(config, init_from=InitialWeights.of("race", fitting))


def _replace_saved(config: Config) -> None:
    header = "\n".join(history(config.run_dir))
    Path(config.run_dir, CONFIG_FILE).unlink()
    save_config(config, config.run_dir, header)


@contextmanager
def _quiet() -> Iterator[None]:
    """Keeps the choices and warnings of the contenders out of the run's log."""
    package = logging.getLogger("muzero")
    level = package.level
    package.setLevel(logging.ERROR)
    try:
        yield
    finally:
        package.setLevel(level)


@contextmanager
def _stoppable() -> Iterator[None]:
    """Ends the block at once on any signal to stop, since it has nothing to save."""
    with GracefulStop(lambda _: None) as stop, suppress(StopRequested), interruptible():
        yield
    if stop.requested:
        raise KeyboardInterrupt
