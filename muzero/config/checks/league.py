"""Checks of the section `league`."""

import re
from collections.abc import Iterator

from muzero.config.runtime import RayRuntimeConfig
from muzero.config.schema import Config


def league_problems(config: Config, num_players: int | None) -> Iterator[str]:
    """What keeps a run from playing in a league, one sentence each.

    Args:
        num_players: Of the environment; None where unknown.
    """
    league = config.league
    if league.folder is None:
        return
    name = f"league.folder is {league.folder!r}"
    if num_players == 1:
        yield f"{name}, but this environment has one player, who meets nobody; set league.folder to null"
    if config.selfplay.reuse_subtree:
        yield (
            f"{name} and selfplay.reuse_subtree is true, but a search cannot go on in the tree of another player's network; "
            "set reuse_subtree to false"
        )
    if isinstance(config.runtime, RayRuntimeConfig) and config.runtime.inference == "central":
        yield (
            f"{name} and runtime.inference is 'central', whose servers have the newest weights only; set runtime.inference to "
            "local"
        )
    if league.player is not None and not re.fullmatch(r"\w[\w-]*", league.player):
        yield f"league.player is {league.player!r}; it names a folder: use letters, digits, _ and - alone"
    if league.max_copy_steps < league.min_copy_steps:
        yield (
            f"league.max_copy_steps is {league.max_copy_steps}; it must be at least league.min_copy_steps, "
            f"{league.min_copy_steps}"
        )
    shares = league.self_play_fraction + league.verification_fraction
    if shares > 1 + 1e-9:
        yield (
            f"league.self_play_fraction is {league.self_play_fraction:g} and league.verification_fraction "
            f"{league.verification_fraction:g}: together they are more than all games, 1; lower one of them"
        )
    if league.decay < 1 and league.min_games >= 1 / (1 - league.decay):
        yield (
            f"league.min_games is {league.min_games}, which is never reached: with league.decay {league.decay:g} the games of "
            f"two players weigh less than {1 / (1 - league.decay):g} together; lower the one or raise the other"
        )
