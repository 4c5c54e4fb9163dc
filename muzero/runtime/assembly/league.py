"""Connects a run's self-play to a league."""

import json
from collections.abc import Callable
from dataclasses import asdict
from pathlib import Path
from typing import Any

import numpy as np

from muzero.config.league import league_folder
from muzero.config.schema import Config
from muzero.config.store import FIXED_SECTIONS, NEVER_FIXED
from muzero.envs.interface import saved_interface
from muzero.migration.settings import with_version
from muzero.selfplay.league import League, Player
from muzero.selfplay.league_folder import Card, LeagueFolder
from muzero.selfplay.opponents import Opponents
from muzero.selfplay.searching import MoveSearcher

_BRANCH = 2
"""The league's branch of the self-play seed; self-play itself uses 0 and 1."""


def join_league(
    config: Config,
    num_games: int,
    make_searcher: Callable[[], MoveSearcher],
    seed: np.random.SeedSequence,
) -> Opponents | None:
    """Returns the opponents for `num_games` self-play games with this seed, if there is a league.

    Raises:
        ValueError: The run cannot join `league.folder`.
    """
    league, run = config.league, Path(config.run_dir).resolve()
    folder = league_folder(league, run)
    if folder is None:
        return None
    name = league.player or f"{league.role}_{config.seed}"
    # The seed's branch identifies this process among those that play for one learner.
    worker, _, group = seed.spawn_key[1:] or (0, 0, 0)
    own_seed = np.random.SeedSequence(seed.entropy, spawn_key=(*seed.spawn_key, _BRANCH))
    return Opponents(
        num_games,
        League(Player(name, league.role), league, np.random.default_rng(own_seed)),
        LeagueFolder(folder, name, Card(league.role, str(run), _game(config))),
        league,
        make_searcher,
        writer=f"{worker}_{group}",
        keeps_copies=worker == group == 0,
        last_step=config.learner.num_steps,
    )


def _game(config: Config) -> dict[str, Any]:
    """Returns the settings that all players of a league must share."""
    sections = {name: asdict(getattr(config, name)) for name in FIXED_SECTIONS}
    for setting in NEVER_FIXED:
        section, _, name = setting.partition(".")
        sections[section].pop(name, None)
    # Players exchange networks, so they need the same statistics. The rest of the description
    # follows from the other settings.
    sections["env"]["interface"] = saved_interface(config.env).get("normalization")
    game: dict[str, Any] = json.loads(json.dumps(with_version(sections)))
    return game
