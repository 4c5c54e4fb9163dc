"""Checks that copies of a Gymnasium environment behave like the original."""

import logging
import random
from contextlib import closing
from dataclasses import replace
from typing import Any, NamedTuple

import numpy as np

from muzero.config.environments import GymConfig
from muzero.envs.global_generators import global_generators_restored
from muzero.envs.gym.adapter import Row, make_row
from muzero.envs.gym.batched import make_spec
from muzero.envs.gym.compare_copies import difference, unlike_original
from muzero.envs.gym.copies import (
    StateMethods,
    reseed,
    seed_action_space,
)
from muzero.envs.gym.information import measure_information
from muzero.envs.gym.internals import all_layers
from muzero.envs.gym.rules import GymRules, GymState, Outcome
from muzero.envs.interface import MAY_SEE_SECRETS, saved_interface

logger = logging.getLogger(__name__)

NUM_STEPS = 100
"""Fewest steps that are compared, and the longest chain of copies."""
MAX_STEPS = 5_000
"""Steps after which the check gives up on finishing an episode. Also the number of restores."""
NUM_EPISODES = 5
"""Episodes to finish, unless they take more than `ENOUGH_STEPS` together."""
ENOUGH_STEPS = 1_000


class _Trial(NamedTuple):
    """A step of the original, which a copy of `state` must reproduce at any later time."""

    state: GymState
    action: Any
    key: int
    expected: Outcome


def check_copies(config: GymConfig, *, quick: bool = False) -> bool:
    """Plays whole random episodes in an environment and in its copies, with the same seeds.

    Each step is compared with a copy of the current position, and with a chain of copies of copies,
    like those deep in a search tree. Earlier positions are then restored many times in random
    order, which reveals state that leaks from one copy into the next, such as a step counter.

    Args:
        quick: Compares only `NUM_STEPS` steps, for every process of a run.

    Returns:
        Whether copies with different seeds had different outcomes.

    Raises:
        ValueError: The environment cannot be copied, a copy differs from it, or a copy knows
            what is hidden from the player.
    """
    config = replace(config, reward_scale=1.0, max_restarts=0)
    rules = GymRules(config, make_spec(config), 1)
    with closing(make_row(config, 1)) as real, global_generators_restored():
        check = _Check(rules, real)
        check.play(NUM_STEPS if quick else MAX_STEPS)
        if isinstance(rules.copier, StateMethods):  # all its copies are one object
            check.repeat(ENOUGH_STEPS if quick else MAX_STEPS)
        else:
            check.repeat(0 if quick else NUM_STEPS)
    _require_no_secrets(config)
    if check.leaked and not quick:
        logger.warning(
            "%s: set_state() does not restore %s. This changed no step of random play, but if "
            "steps depend on it, add it to get_state() and set_state()",
            config.name,
            check.leaked,
        )
    return check.is_random


def _require_no_secrets(config: GymConfig) -> None:
    found = measure_information(config)
    if found.hidden is not None and saved_interface(config).get(MAY_SEE_SECRETS):
        logger.warning(
            "%s: this run searches copies that show it hidden information (%s), so its scores are "
            "too high. Train it again with search.dynamics=learned",
            config.name,
            found.hidden,
        )
    else:
        found.require_open("search.dynamics=rules", config.name, "set search.dynamics=learned")


class _Check:
    """Compares `real` with the copies that `rules` makes; raises ValueError at a difference."""

    def __init__(self, rules: GymRules, real: Row) -> None:
        self._rules, self._real = rules, real
        self._rng = np.random.default_rng(0)
        self._trials: list[_Trial] = []
        self.is_random = False
        self.leaked = ""
        """Names of the attributes that were seen to survive `set_state`."""

    def play(self, max_steps: int) -> None:
        """Compares the steps of random episodes, and keeps the first ones and each last one."""
        rules, real = self._rules, self._real
        chain: GymState | None = None
        length = num_episodes = 0
        for key in range(max_steps):
            if length == 0:
                if key >= ENOUGH_STEPS or (key >= NUM_STEPS and num_episodes >= NUM_EPISODES):
                    return
                real.reset(seed=key + 1)  # not the seed of the copier's spare environment
                seed_action_space(real)
            state = rules.copy(real.running())
            # A longer chain would amplify harmless rounding errors in a chaotic system.
            if chain is None or length % NUM_STEPS == 0:
                chain = state
            action = rules.spec.actions.random_move(rules.legal([state])[0], self._rng)
            if key == 0:
                self.leaked = ", ".join(self._leaked_attributes(state, action))
            other = self._step_copy(state, action, key + MAX_STEPS)
            copied, chained = (self._step_copy(each, action, key) for each in (state, chain))
            self.is_random |= other.appearance != copied.appearance
            expected = self._step_original(state, action, key)
            length += 1
            for outcome in (copied, chained):
                self._compare(expected, outcome, f"at step {length} of an episode")
            chain = chained.state
            has_ended = expected.state is None or expected.truncated
            has_ended |= length == rules.spec.max_episode_steps
            if key < NUM_STEPS or has_ended:
                self._trials.append(_Trial(state, action, key, expected))
            if has_ended:
                length, num_episodes = 0, num_episodes + 1

    def repeat(self, num_restores: int) -> None:
        """Compares steps from earlier positions, in random order."""
        for index in self._rng.integers(len(self._trials), size=num_restores).tolist():
            state, action, key, expected = self._trials[index]
            outcome = self._step_copy(state, action, key)
            self._compare(expected, outcome, "when an earlier state was restored")

    def _compare(self, expected: Outcome, outcome: Outcome, when: str) -> None:
        if found := difference(expected, outcome):
            cause = self.leaked and f" (set_state() does not restore {self.leaked})"
            raise unlike_original(self._rules, f"{found} {when}{cause}")

    def _step_copy(self, state: GymState, action: Any, key: int) -> Outcome:
        _seed_global_generators(key)
        return self._rules.step(state, action, key)

    def _step_original(self, state: GymState, action: Any, key: int) -> Outcome:
        _seed_global_generators(key)
        reseed(self._rules.copier.generators(self._real.env), key)
        return self._rules.outcome(state, self._real.step(action))

    def _leaked_attributes(self, state: GymState, action: Any) -> list[str]:
        """Returns the attributes that differ after the same step from the same restored state."""
        copier, values = self._rules.copier, []
        if not isinstance(copier, StateMethods):
            return []
        for _ in range(2):
            self._step_copy(state, action, 0)
            values.append(_plain_attributes(copier.spare))
        first, second = values
        return [name for name in first if first[name] != second.get(name)]


def _plain_attributes(env: Any) -> dict[str, Any]:
    """Returns, as `Class.name`, the numbers and arrays in all layers and the sizes of lists."""
    found: dict[str, Any] = {}
    for _, layer in all_layers(env):
        if type(layer).__module__.startswith("gymnasium.wrappers.common"):
            continue  # these only count and validate
        for name, value in vars(layer).items():
            label = f"{type(layer).__name__}.{name}"
            if isinstance(value, int | float | np.number):
                found[label] = repr(value)  # equal for NaN too
            elif isinstance(value, np.ndarray) and not value.dtype.hasobject:
                found[label] = value.tobytes()
            elif isinstance(value, list):
                found[label] = len(value)
    return found


def _seed_global_generators(key: int) -> None:
    """Gives an environment that uses global generators the same numbers as its copy."""
    random.seed(key)
    np.random.seed(key)
