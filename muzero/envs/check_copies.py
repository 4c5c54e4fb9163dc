"""Checks that copies of a Gymnasium environment behave like the original."""

import random
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import replace
from typing import Any

import numpy as np

from muzero.config.environments import GymConfig
from muzero.envs.gym import make_spec
from muzero.envs.gym_copies import reseed, seed_action_space
from muzero.envs.gym_frames import MASK
from muzero.envs.gym_row import Row, make_row
from muzero.envs.gym_rules import COPY_ADVICE, GymRules, GymState, Outcome

NUM_STEPS = 100


def check_copies(config: GymConfig) -> bool:
    """Plays random actions in an environment and in its copies, with the same seeds.

    Each step is compared with a copy of the current position, and with a chain of copies that began
    at the start of the episode, as the copies deep in a search tree do.

    Returns:
        Whether copies with different seeds had different outcomes.

    Raises:
        ValueError: The environment cannot be copied, or a copy differs from it.
    """
    config = replace(config, reward_scale=1.0, max_restarts=0)
    rules, rng = GymRules(config, make_spec(config), 1), np.random.default_rng(0)
    chain: GymState | None = None
    is_random = False
    with closing(make_row(config, 1)) as real, _global_generators_restored():
        for key in range(NUM_STEPS):
            if chain is None:
                real.reset(seed=key + 1)  # not the seed of the copier's spare environment
                seed_action_space(real)
                chain = rules.copy(real.running())
            state = rules.copy(real.running())
            action = rules.spec.actions.random_move(rules.legal([state])[0], rng)
            other = _step_copy(rules, state, action, key + NUM_STEPS)
            copied, chained = (_step_copy(rules, each, action, key) for each in (state, chain))
            is_random |= other.appearance != copied.appearance
            expected = _step_original(rules, real, action, key)
            if expected.truncated:  # copies ignore time limits
                chain = None
                continue
            for outcome in (copied, chained):
                if difference := _difference(expected, outcome):
                    raise ValueError(
                        f"search.dynamics=rules: a copy of {config.id} made with "
                        f"{rules.copier.method} does not behave like the original: the same "
                        f"action gave {difference}; {COPY_ADVICE}"
                    )
            chain = chained.state
    return is_random


def _step_copy(rules: GymRules, state: GymState, action: Any, key: int) -> Outcome:
    _seed_global_generators(key)
    return rules.step(state, action, key)


def _step_original(rules: GymRules, real: Row, action: Any, key: int) -> Outcome:
    _seed_global_generators(key)
    reseed(rules.copier.generators(real.env), key)
    mover = real.running().to_play
    frame, reward, terminated, truncated, info = real.step(action)
    if terminated:
        return Outcome(None, reward, 0, False)
    player = info.get("to_play", 0)
    state = GymState(None, key, player, info.get(MASK), frame)
    return Outcome(state, reward, 1 if player == mover else -1, truncated)


def _difference(original: Outcome, copy: Outcome) -> str | None:
    """Describes how two outcomes differ by more than rounding errors, if they do."""
    if (original.state is None) != (copy.state is None) or copy.truncated:
        return "the end of the episode in only one of them"
    if not np.isclose(original.reward, copy.reward, atol=1e-6):
        return f"the reward {copy.reward:g} instead of {original.reward:g}"
    if original.state is None or copy.state is None:
        return None
    if original.turn != copy.turn:
        return "a different player to move"
    expected, found = (np.asarray(each.frame, np.float64) for each in (original.state, copy.state))
    if not np.allclose(expected, found, atol=1e-6):
        return "a different observation"
    if not np.array_equal(original.state.legal, copy.state.legal):  # type: ignore[arg-type]
        return "different legal actions"
    return None


def _seed_global_generators(key: int) -> None:
    """Gives an environment that uses global generators the same numbers as its copy."""
    random.seed(key)
    np.random.seed(key)


@contextmanager
def _global_generators_restored() -> Iterator[None]:
    python_state, numpy_state = random.getstate(), np.random.get_state()
    try:
        yield
    finally:
        random.setstate(python_state)
        np.random.set_state(numpy_state)
