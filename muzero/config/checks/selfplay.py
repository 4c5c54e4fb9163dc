"""Checks of the `selfplay` and `league` sections."""

import re
from collections.abc import Iterator
from itertools import pairwise

from muzero.config.checks.problem import Problem
from muzero.config.checks.single import value_of
from muzero.config.limits import Range
from muzero.config.runtime import RayRuntimeConfig
from muzero.config.schema import Config, SelfPlayConfig


def selfplay_problems(config: Config) -> Iterator[Problem]:
    """Yields each problem in the `selfplay` section."""
    selfplay = config.selfplay
    section = "search" if selfplay.num_simulations is None else "selfplay"
    name = f"{section}.num_simulations"
    full = value_of(config, name)
    yield from _temperatures(selfplay)
    yield from _progressive_simulations(selfplay, name, full)
    if selfplay.opening_fraction + selfplay.fork_fraction > 1:
        yield Problem(
            "selfplay.opening_fraction",
            f"is {selfplay.opening_fraction:g} and selfplay.fork_fraction "
            f"{selfplay.fork_fraction:g}: their sum must be at most 1",
            "lower one of them",
        )
    if 0 < selfplay.full_search_fraction < 1:
        if selfplay.fast_simulations is None:
            yield Problem(
                "selfplay.full_search_fraction",
                f"is {selfplay.full_search_fraction:g}, so the other moves get a fast search, but "
                "selfplay.fast_simulations is null",
                f"give it a number, such as a fifth of {name}, {full}",
            )
        elif selfplay.fast_simulations >= full:
            yield Problem(
                "selfplay.fast_simulations",
                f"is {selfplay.fast_simulations}",
                f"it must be below {name}, {full}, unless selfplay.full_search_fraction is 1",
                limits={name: Range(selfplay.fast_simulations + 1)},
            )


def _temperatures(config: SelfPlayConfig) -> Iterator[Problem]:
    """Yields the problems of the temperature schedule."""
    stages, steps = len(config.temperatures), config.temperature_steps
    if stages == 0:
        yield Problem(
            "selfplay.temperatures", "is empty", "give at least one temperature, such as [1.0]"
        )
    elif len(steps) != stages - 1:
        yield Problem(
            "selfplay.temperature_steps",
            f"has {len(steps)} entries for {stages} selfplay.temperatures",
            f"it must have {stages - 1}, the learner step at which each next temperature begins",
        )
    if _does_not_increase(steps):
        yield Problem("selfplay.temperature_steps", f"is {steps}", "its steps must increase")


def _progressive_simulations(config: SelfPlayConfig, name: str, final: int) -> Iterator[Problem]:
    """Yields the problems of the progressive simulation schedule, which ends at `final`."""
    stages, steps = config.progressive_simulations, config.progressive_steps
    if len(steps) != len(stages):
        yield Problem(
            "selfplay.progressive_steps",
            f"has {len(steps)} entries for {len(stages)} selfplay.progressive_simulations",
            "it must have as many, the learner step at which each of these stages ends",
        )
    if _does_not_increase(steps):
        yield Problem("selfplay.progressive_steps", f"is {steps}", "its steps must increase")
    if _does_not_increase(stages):
        yield Problem(
            "selfplay.progressive_simulations",
            f"is {stages}",
            "its numbers must increase from stage to stage",
        )
    if stages and max(stages) >= final:
        yield Problem(
            "selfplay.progressive_simulations",
            f"is {stages}",
            f"all must be below {name}, {final}, which applies after the last stage and sets the "
            "size of the tree; raise it, or remove the larger entries",
            limits={name: Range(max(stages) + 1)},
        )


def _does_not_increase(numbers: list[int]) -> bool:
    return any(later <= earlier for earlier, later in pairwise(numbers))


def league_problems(config: Config, num_players: int | None) -> Iterator[Problem]:
    """Yields each problem in the `league` section.

    Args:
        num_players: The environment's number of players; None if unknown.
    """
    league = config.league
    if league.folder is None:
        return
    value = f"is {league.folder!r}"
    if num_players == 1:
        yield Problem(
            "league.folder",
            f"{value}, but this environment has one player, and a league needs two",
            "set league.folder to null",
        )
    if config.selfplay.reuse_subtree:
        yield Problem(
            "league.folder",
            f"{value} and selfplay.reuse_subtree is true, but a search cannot reuse a tree built "
            "with another player's network",
            "set reuse_subtree to false",
        )
    if isinstance(config.runtime, RayRuntimeConfig) and config.runtime.inference == "central":
        yield Problem(
            "league.folder",
            f"{value} and runtime.inference is 'central', whose servers have the newest weights "
            "only",
            "set runtime.inference to local",
            others=("runtime.inference",),
        )
    if league.player is not None and not re.fullmatch(r"\w[\w-]*", league.player):
        yield Problem(
            "league.player",
            f"is {league.player!r}",
            "it is used as a directory name, so use only letters, digits, _ and -",
        )
    if league.max_copy_steps < league.min_copy_steps:
        yield Problem(
            "league.max_copy_steps",
            f"is {league.max_copy_steps}",
            f"it must be at least league.min_copy_steps, {league.min_copy_steps}",
        )
    total = league.self_play_fraction + league.verification_fraction
    if total > 1 + 1e-9:
        yield Problem(
            "league.self_play_fraction",
            f"is {league.self_play_fraction:g} and league.verification_fraction "
            f"{league.verification_fraction:g}: their sum must be at most 1",
            "lower one of them",
        )
    if league.decay < 1 and league.min_games >= 1 / (1 - league.decay):
        yield Problem(
            "league.min_games",
            f"is {league.min_games}, which is never reached: with league.decay {league.decay:g} "
            f"the decayed count of games stays below {1 / (1 - league.decay):g}",
            "lower min_games or raise decay",
        )
