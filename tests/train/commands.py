"""Derives the config of a command, without repeating the random play of an earlier test."""

import pickle
from copy import deepcopy
from functools import lru_cache
from unittest import mock

from muzero.config.compose import compose_unchecked
from muzero.envs.task import allowance
from muzero.envs.task.random_play import play_randomly
from muzero.train.resolve.order import adapt


def adapted(*given):
    """Returns the config that `muzero-train` derives from the overrides `given`.

    Random play is seeded and takes most of the time, so calls with equal arguments share a result.
    A test that patches an environment, or counts its steps, must call `adapt` instead.
    """
    with mock.patch.object(allowance, "play_randomly", _shared_play):
        return adapt(
            compose_unchecked(given), given, lambda more: compose_unchecked([*more, *given])
        )


def _shared_play(*arguments, **options):
    return deepcopy(_play(pickle.dumps((arguments, options))))


@lru_cache(maxsize=16)
def _play(call):
    arguments, options = pickle.loads(call)
    return play_randomly(*arguments, **options)
