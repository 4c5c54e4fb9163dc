"""Rates the agents of several runs of one game on one Elo scale, by matches among them."""

import hashlib
import itertools
import json
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import cached_property
from pathlib import Path

import numpy as np
import safetensors.torch

from muzero.envs.registry import make_game
from muzero.evaluation.arena import (
    GameRecord,
    MatchResult,
    draw_setups,
    play_games,
    read_records,
    write_records,
)
from muzero.evaluation.ladder import Entrant, Ladder
from muzero.evaluation.players import AgentPlayer
from muzero.evaluation.progress import note_stage, showing_progress
from muzero.host.version import __version__
from muzero.report.comparison import Results
from muzero.report.settings import flat_settings
from muzero.runtime.assembly.components import Builder
from muzero.runtime.periodic_evaluation.evaluator import STEP_LIMIT, evaluated_env
from muzero.runtime.players import (
    acting_weights,
    agent_checkpoint,
    agent_player,
    follow_checkpoint,
    load_config_for_inference,
)

MAX_OPPONENTS = 10
"""Of each run, so that the cost grows linearly with the number of runs."""
OPENING_MOVES = 4
_BATCH_SIZE = 64


class Contestant:
    """A run's agent, which is built only if one of its matches has to be played.

    Raises:
        ValueError: The run has no usable checkpoint.
    """

    def __init__(self, folder: Path, simulations: int) -> None:
        self.folder = folder
        self.simulations = simulations
        self.config = load_config_for_inference(folder)
        self._saved = agent_checkpoint(folder)
        follow_checkpoint(self.config, self._saved)
        weights, _ = acting_weights(self._saved)
        self.weights_digest = hashlib.sha256(safetensors.torch.save(weights)).hexdigest()

    @cached_property
    def player(self) -> AgentPlayer:
        """The run's agent, with the number of simulations that all contestants share."""
        builder = Builder.of(self.config)
        agent = builder.agent(_BATCH_SIZE, self.simulations)
        agent.model.load(*acting_weights(self._saved, builder))
        return agent_player(builder, agent)

    @cached_property
    def identity(self) -> str:
        """What determines its moves. Neither its directory nor its label is part of that."""
        settings = flat_settings(self.config)
        return json.dumps([self.weights_digest, self.simulations, settings, __version__])


def pairings(arm_sizes: Sequence[int]) -> list[tuple[int, int]]:
    """Returns who plays whom, as indices of the runs, which are listed arm by arm.

    The runs sit in a ring, over which each arm is spread evenly, and play their nearest neighbours.
    In a small ring, those are all the others.
    """
    places = [(index + 0.5) / size for size in arm_sizes for index in range(size)]
    ring = sorted(range(len(places)), key=places.__getitem__)
    return [
        (ring[first], ring[second])
        for first, second in itertools.combinations(range(len(ring)), 2)
        if min(second - first, len(ring) - (second - first)) <= MAX_OPPONENTS // 2
    ]


def rate(
    arms: Sequence[Sequence[Contestant]], *, games: int, cache: Path, show: Callable[[str], None]
) -> Results:
    """Returns the ratings of at least two runs, relative to the mean of the first arm.

    Args:
        games: Games per match.
        cache: The directory in which matches are kept, and looked up before they are played.
        show: Receives the cost of the matches, and then their progress.

    Raises:
        ValueError: An agent cannot be loaded.
    """
    runs = [run for arm in arms for run in arm]
    pairs = pairings(list(map(len, arms)))
    # A match does not depend on the order in which the runs were named.
    pairs = [(a, b) if runs[a].identity <= runs[b].identity else (b, a) for a, b in pairs]
    files = {(a, b): cache / _file_name(runs[a], runs[b], games) for a, b in pairs}
    matches: dict[tuple[int, int], list[GameRecord]] = {}
    for pair, file in files.items():
        with suppress(ValueError):  # a missing or damaged match is played
            if len(records := read_records(file)) == games:
                matches[pair] = records

    search = f"{runs[0].simulations} simulations per move"
    if missing := [pair for pair in pairs if pair not in matches]:
        show(
            f"playing {len(missing)} of {len(pairs)} matches, each of {games} games with {search}; "
            "games=... and simulations=... change that, and games=0 plays none"
        )
    with showing_progress("rating the runs", show):
        for number, (a, b) in enumerate(missing):
            note_stage(f"match {number + 1} of {len(missing)}")
            matches[a, b] = _play(runs[a], runs[b], games)
            write_records(files[a, b], matches[a, b])

    ladder = Ladder([Entrant(str(run.folder)) for run in runs], anchor=str(runs[0].folder))
    distinct = {pair: MatchResult(records).distinct() for pair, records in matches.items()}
    for (a, b), records in distinct.items():
        ladder.add(a, b, records)
    elo = np.array([standing.elo for standing in ladder.standings()])
    elo -= elo[: len(arms[0])].mean()

    played = [record for records in distinct.values() for record in records]
    notes = [
        f"The ratings come from {len(played):,} distinct games between the runs' agents, "
        f"with {search}. The runs of the first arm average 0."
    ]
    if undecided := sum(record.result is None for record in played):
        notes.append(f"{undecided:,} games were truncated without a result, and count as draws.")
    with_rules = [str(run.folder) for run in runs if run.config.search.dynamics == "rules"]
    if 0 < len(with_rules) < len(runs):
        notes.append(
            f"Only {', '.join(with_rules)} searched the rules, and the others their learned model. "
            "To train all runs alike, set search.dynamics."
        )
    ratings = {run.folder: float(rating) for run, rating in zip(runs, elo, strict=True)}
    return Results(ratings, notes, is_elo=True)


def _file_name(first: Contestant, second: Contestant, games: int) -> str:
    key = f"{first.identity}{second.identity}{games}"
    return f"{hashlib.sha256(key.encode()).hexdigest()[:20]}.jsonl"


def _play(first: Contestant, second: Contestant, games: int) -> list[GameRecord]:
    game = make_game(evaluated_env(first.config))
    # Each match has its own openings, because shared ones could favour all seeds of one arm.
    seed = int(first.weights_digest[:8] + second.weights_digest[:8], 16)
    setups = draw_setups(game, games=games, max_opening_moves=OPENING_MOVES, seed=seed)
    max_moves = first.config.evaluation.max_episode_steps or STEP_LIMIT
    return play_games(first.player, second.player, game, setups, max_moves=max_moves)
