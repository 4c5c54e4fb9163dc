"""Resolves the runs of the table's cells, and reads what they store and compute.

Results are cached, so that the quirks share them.
"""

import logging
from contextlib import closing
from functools import cache
from logging.handlers import BufferingHandler
from typing import NamedTuple

import numpy as np
import torch

from muzero.config.compose import Composer
from muzero.config.validate import check
from muzero.envs.registry import make_env
from muzero.runtime.assembly.components import Builder
from muzero.train.resolve.order import adapt, complete
from tests.conformance import task
from tests.conformance.table import ADAPTERS

WINDOW = 24
"""Steps after which seats compute returns. Games of 3, 4, 6 and 8 moves all end there."""
FINAL_VALUE = 100.0
"""Stands for the value of a truncated episode's final state; far above any return."""
_SMALL = (
    *("debug=smoke", "runtime.device=cpu", "search.backend=torch", "search.bfloat16=false"),
    *("targets.discount=1", "targets.td_lambda=1", f"selfplay.segment_length={WINDOW}"),
    *("selfplay.num_games=16", "selfplay.opening_fraction=0", "search.num_simulations=2"),
    *("replay.min_size=64", "learner.batch_size=64"),
)


def command(cell, **arguments):
    """Returns the settings of a cell, for the task with these arguments."""
    adapter = ADAPTERS[cell.adapter]
    given = {"players": cell.players} | arguments
    return (
        *adapter.command.format(players=cell.players).split(),
        *(f"{adapter.arguments}.{name}={value}" for name, value in given.items()),
        f"algorithm={cell.algorithm}",
        *_SMALL,
    )


@cache
def _resolved(settings):
    log, logger = BufferingHandler(1_000), logging.getLogger("muzero")
    log.setLevel(logging.WARNING)
    logger.addHandler(log)
    try:
        config = adapt(Composer(settings))
        check(config)
        builder = Builder.of(complete(config))
        builder.network()
    finally:
        logger.removeHandler(log)
    return builder, "\n".join(record.getMessage() for record in log.buffer)


def start(*settings):
    """Returns the builder of a new run, after the choices and checks of `muzero-train`."""
    return _resolved(settings)[0]


def warnings_of(*settings):
    """Returns the warnings that a new run logs, one per line."""
    return _resolved(settings)[1]


def self_play(builder, *, marks_bootstraps=False):
    """Returns the segments of the untrained network's first games."""
    play, has_seats = builder.selfplay(), builder.spec.num_seats > 0
    if has_seats and marks_bootstraps:  # their returns already include the bootstrap
        weights = builder.network().state_dict()
        weights["moments"][0] = FINAL_VALUE
        play.model.load(weights, 0)
    task.played.clear()  # of the games that inspected the environment
    with closing(play.env):
        steps = range(WINDOW if has_seats else task.LENGTH)
        return [segment for _ in steps for segment in play.play(0)]


class Stored(NamedTuple):
    """One position in the replay buffer."""

    stones: tuple[int, ...]
    """The nonzero entries of the observation."""
    action: int | None
    """None at the final state of a truncated episode."""
    legal: tuple[int, ...]
    total: float
    """The sum of the mover's rewards from here on, in the task's units."""
    bootstraps: bool


def indices(array):
    return tuple(np.flatnonzero(array).tolist())


def stored_positions(builder):
    """Returns what self-play stores, and the positions that the task itself reached."""
    scale, stored = getattr(builder.config.env, "reward_scale", 1.0), []
    for segment in self_play(builder, marks_bootstraps=True):
        total = weight = 0.0
        for at in reversed(range(len(segment))):
            turn, acts = int(segment.turn[at]), segment.has_action[at]
            total = float(segment.reward[at]) / scale + turn * total if acts else 0.0
            weight = turn * weight if acts else 1.0
            value = total + weight * FINAL_VALUE
            count = round(value / FINAL_VALUE)
            stones = indices(segment.frame[at].ravel()[: np.prod(task.SHAPE)] > 0.0)
            action, legal = int(segment.action[at]) if acts else None, indices(segment.legal[at])
            if len(legal) != 1:  # a Parallel agent that waits has no choice
                total_here = round(value - count * FINAL_VALUE, 3)
                stored.append(Stored(stones, action, legal, total_here, count != 0))
    return stored, set(task.played)


def frames_after(builder, *games):
    """Returns the frames `[B, *F]` after the moves of each game."""
    with closing(make_env(builder.config.env, len(games))) as env:
        now = env.reset(0)
        for actions in [*np.array(games).T, None]:
            while now.legal[0].sum() == 1:
                now = env.step(now.legal.argmax(1))
            now = now if actions is None else env.step(actions)
    return torch.tensor(now.frame)


def after_one_update(builder):
    """Returns the network after a learner step, which also sets its running statistics."""
    learner, replay = builder.learner(), builder.replay()
    for segment in self_play(builder):
        replay.add(segment)
    learner.step(replay.sample(builder.config.learner.batch_size))
    return learner.network.eval()
