"""Derives the config of a command, without repeating the measurements of an earlier test."""

import pickle
from contextlib import ExitStack
from copy import deepcopy
from functools import lru_cache, partial
from importlib import import_module
from unittest import mock

from muzero.config.compose import Composer
from muzero.envs.task import allowance
from muzero.train.resolve.order import adapt


def adapted(*given):
    """Returns the config that `muzero-train` derives from the overrides `given`.

    Seeded random play and loading an Atari game take most of the time, so calls with equal
    arguments share a result. A test that patches an environment, or counts its steps, must call
    `adapt` instead.
    """
    composer = Composer(given)
    with ExitStack() as patches:
        patches.enter_context(_shared(allowance, "play_randomly"))
        if composer.config({}).env.kind == "atari":
            patches.enter_context(_shared(import_module("muzero.envs.atari"), "make_spec"))
        return adapt(composer)


def _shared(module, name):
    return mock.patch.object(module, name, partial(_copy_of_result, getattr(module, name)))


def _copy_of_result(function, *arguments, **options):
    return deepcopy(_result(function, pickle.dumps((arguments, options))))


@lru_cache(maxsize=32)
def _result(function, call):
    arguments, options = pickle.loads(call)
    return function(*arguments, **options)
