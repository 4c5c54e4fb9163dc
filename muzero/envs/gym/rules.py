"""A Gymnasium environment as the search's simulator (`search.dynamics=rules`).

Shapes: `n` states, `A` actions, `C` chance outcomes, `*F` shape of one frame.
"""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from functools import cached_property
from itertools import chain
from typing import Any, NamedTuple

import gymnasium
import numpy as np
import numpy.typing as npt

from muzero.config.environments import GymConfig
from muzero.envs.base import BoolArray, EnvSpec, FloatArray
from muzero.envs.copy_failures import CopyGuard, copy_error
from muzero.envs.gym.adapter import Row, make_row
from muzero.envs.gym.copies import (
    derived_key,
    generator_state,
    make_copier,
    reseed,
    set_generator_state,
)
from muzero.envs.gym.frames import MASK
from muzero.envs.gym.game import GymPosition
from muzero.envs.gym.generators import find_generators, number_from
from muzero.envs.gym.strata import ONLY_DRAW, Stratum
from muzero.envs.gym.wrappers import AnyEnv, Info
from muzero.envs.states import STATE, Afterstates, Draws, Moves, RunningEnv, Successors

StepResult = tuple[npt.NDArray[Any], float, bool, bool, Info]
"""What `Row.step` returns."""


class GymState(NamedTuple):
    """A position of a copied environment. It never changes."""

    snapshot: Any
    key: int
    """Seeds the random events of the steps from this state."""
    to_play: int
    legal: BoolArray | None = None
    """`[A]`; None if the environment gave no mask."""
    frame: npt.NDArray[Any] | None = None
    """`[*F]`; None at a root, whose observation the caller has."""


class Outcome(NamedTuple):
    """One result of a step."""

    state: GymState | None
    """None if the episode terminated."""
    reward: float
    turn: int
    """As in `Moves.turn`."""
    truncated: bool

    @property
    def appearance(self) -> tuple[Any, ...]:
        """Everything that the agent sees of it, in a form that can be compared and hashed."""
        arrays = () if self.state is None else (self.state.frame, self.state.legal)
        seen = (None if array is None else array.tobytes() for array in arrays)
        return self.reward, self.turn, self.truncated, *seen


Samples = list[tuple[Outcome, float]]
"""An afterstate: the distinct outcomes that were sampled for an action, with their frequencies."""


class GymRules:
    """Implements `ChanceRules` by stepping copies of the environment.

    An environment does not list its chance outcomes, so they are sampled (sparse sampling; Kearns
    et al., 2002). All actions of a state use the same seeds, which reduces the variance of the
    differences between their values.

    Args:
        num_samples: Outcomes sampled for each action if `env.stochastic` is set.

    Raises:
        ValueError: The environment cannot be created.
    """

    def __init__(self, config: GymConfig, spec: EnvSpec, num_samples: int) -> None:
        if spec.is_batched:
            raise ValueError(
                f"search.dynamics=rules copies single environments, but {spec.name} is a batched "
                "simulator; set search.dynamics=learned"
            )
        self.spec = spec
        self.num_outcomes = num_samples if config.stochastic else 0
        self._reward_scale = config.reward_scale or 1.0
        # Converts the actions and results of all copies. Index 1 keeps it from repeating warnings.
        self._config = replace(config, max_restarts=0)
        self._row = make_row(self._config, 1)
        self._spare = self._row.env
        self.copier = make_copier(self._spare)
        self._knows_chance = False

    def start(self, seed: int) -> GymState:
        """Returns the first state of the episode with this seed, including its frame."""
        frame, info = self._starter.reset(seed=seed)
        player, legal = info.get("to_play", 0), info.get(MASK)
        state = self.copy(RunningEnv(self._starter.env, (seed, 0), player, legal))
        return state._replace(frame=frame.copy())

    @cached_property
    def _starter(self) -> Row:
        return make_row(self._config, 1)

    def copy(self, state: GymState | RunningEnv | GymPosition) -> GymState:
        """Returns a snapshot of a running environment, or the given snapshot."""
        if isinstance(state, GymState):
            return state
        if isinstance(state, GymPosition):
            state = state.running()
        # Otherwise each step of a copy would copy these rules, and take another snapshot.
        env = state.env.env if isinstance(state.env, StateInInfo) else state.env
        try:
            snapshot = self.copier.capture(env)
        except Exception as error:
            raise self._cannot_copy(error) from error
        return GymState(snapshot, derived_key(*state.position), state.to_play, state.legal)

    def is_over(self, state: GymState | RunningEnv) -> bool:
        """Returns False: a finished episode has no state."""
        return False

    def step(
        self,
        state: GymState,
        action: Any,
        key: int,
        like: AnyEnv | None = None,
        *,
        stratum: Stratum = ONLY_DRAW,
        is_last: bool = False,
    ) -> Outcome:
        """Plays `action` in a copy of `state` whose random generators are seeded with `key`.

        Args:
            like: For checks: the environment that `state` has just been copied from. The copy
                then gets the states of its generators.
            is_last: Whether the new state needs no snapshot.
        """
        try:
            if like is None:
                env = self.copier.restore(state.snapshot, key, stratum)
            else:
                env = self.copier.restore_like(state.snapshot, like)
        except Exception as error:
            raise self._cannot_copy(error) from error
        self._row.attach(env)
        try:
            result = self._row.step(action)
        except ValueError as error:
            raise copy_error(
                f"a step failed in a copy of {self.spec.name} made with {self.copier.method} "
                f"({error.__cause__ or error!r})"
            ) from error
        snapshot = None
        if not (result[2] or is_last):
            try:
                snapshot = self.copier.capture_step(env, state.snapshot)
            except Exception as error:
                raise self._cannot_copy(error) from error
        return self.outcome(state, result, snapshot, key + stratum.number)

    def outcome(
        self, state: GymState, result: StepResult, snapshot: Any = None, key: int = 0
    ) -> Outcome:
        """Converts the result of a step from `state`; `snapshot` and `key` go to the new state."""
        frame, score, terminated, truncated, info = result
        reward = score * self._reward_scale
        if terminated:
            return Outcome(None, reward, 0, False)
        player = info.get("to_play", 0)
        # A frame may be a view of the environment's own array.
        child = GymState(snapshot, key, player, info.get(MASK), frame.copy())
        return Outcome(child, reward, 1 if player == state.to_play else -1, truncated)

    def play(self, states: Sequence[GymState], actions: Sequence[Any]) -> Moves:
        """Plays the legal `actions[n]` from `states[n]`, each with one sampled outcome."""
        pairs = zip(states, actions, strict=True)
        return _moves([self.step(state, each, derived_key(state.key, 0)) for state, each in pairs])

    def successors(
        self,
        states: Sequence[GymState],
        actions: Sequence[list[int]],
        draws: Sequence[Draws],
        *,
        is_last: bool = False,
    ) -> Successors:
        """Plays all legal `actions[n]` of each state, once for each of its draws."""
        with self._outside_restored():
            samples = [
                self._sample(state, action, drawn, is_last)
                for state, own, drawn in zip(map(self.copy, states), actions, draws, strict=True)
                for action in own
            ]
        outcomes, weights = zip(*chain.from_iterable(samples), strict=True)
        moves = _moves(outcomes)
        frames = self.frames([state for state in moves.states if state is not None])
        return Successors(
            moves._replace(frames=frames.reshape(-1, *self.spec.frame_shape)),
            np.repeat(np.arange(len(samples)), [len(each) for each in samples]),
            np.array(weights),
            np.ones(len(samples), np.bool_),
        )

    def final_rewards(self, states: Sequence[GymState], actions: Sequence[list[int]]) -> FloatArray:
        """Returns the reward of each move that ends its game, and minus infinity for the others."""
        outcomes = (
            self.step(state, action, derived_key(state.key, 0), is_last=True)
            for state, own in zip(map(self.copy, states), actions, strict=True)
            for action in own
        )
        return np.array([-np.inf if x.turn else x.reward for x in outcomes], np.float32)

    def act(self, states: Sequence[GymState], actions: Sequence[int]) -> Afterstates:
        """Samples the outcomes of the legal `actions[n]` from `states[n]`."""
        draws = [Draws(self.num_outcomes, state.key) for state in states]
        with self._outside_restored():
            return Afterstates(list(map(self._sample, states, actions, draws, strict=True)))

    def probabilities(self, afterstates: Sequence[Samples]) -> FloatArray:
        """Returns the `[n, C]` frequencies of the sampled outcomes."""
        probabilities = np.zeros((len(afterstates), self.num_outcomes), np.float32)
        for row, samples in zip(probabilities, afterstates, strict=True):
            row[: len(samples)] = [frequency for _, frequency in samples]
        return probabilities

    def resolve(self, afterstates: Sequence[Samples], outcomes: Sequence[int]) -> Moves:
        """Returns the sampled `outcomes[n]`."""
        pairs = zip(afterstates, outcomes, strict=True)
        return _moves([samples[index][0] for samples, index in pairs])

    def legal(self, states: Sequence[GymState | RunningEnv]) -> BoolArray:
        """Returns the `[n, A]` legal action masks."""
        legal = np.ones((len(states), self.spec.num_actions), np.bool_)
        for row, state in enumerate(states):
            if state.legal is not None:
                legal[row] = state.legal
        return legal

    def frames(self, states: Sequence[GymState]) -> npt.NDArray[Any]:
        """Returns the `[n, *F]` frames of states that are not roots."""
        return np.array([state.frame for state in states], self.spec.frame_dtype)

    def num_generators(self, env: AnyEnv) -> int:
        """Returns the number of random generators that a copy of `env` would have."""
        try:
            return len(self.copier.generators(env))
        except Exception as error:
            raise self._cannot_copy(error) from error

    def _cannot_copy(self, error: Exception) -> ValueError:
        return copy_error(
            f"the search cannot copy {self.spec.name} with {self.copier.method} "
            f"({type(error).__name__}: {error})"
        )

    def _sample(self, state: GymState, action: int, draws: Draws, is_last: bool = False) -> Samples:
        """Steps once for each draw. The caller restores the `_outside` generators."""
        distinct: dict[tuple[Any, ...], list[Outcome]] = {}
        for number in range(draws.size):
            stratum = Stratum(number, draws.size)
            reseed(self._outside, ~draws.key, stratum)
            outcome = self.step(state, action, draws.key, stratum=stratum, is_last=is_last)
            if number == 0 and (draws.size == 1 or self._had_no_chance(draws.key, stratum)):
                return [(outcome, 1.0)]
            distinct.setdefault(outcome.appearance, []).append(outcome)
        return [(same[0], len(same) / draws.size) for same in distinct.values()]

    def _had_no_chance(self, key: int, stratum: Stratum) -> bool:
        """Returns whether the last step drew no number, so that other draws would repeat it.

        That says nothing while no step has been seen to use the generators that are known.
        """
        generators = [*self.copier.seeded, *self._outside]
        after = list(map(number_from, generators))
        reseed(self.copier.seeded, key, stratum)
        reseed(self._outside, ~key, stratum)
        is_unused = after == list(map(number_from, generators))
        self._knows_chance |= not is_unused
        return is_unused and self._knows_chance

    @contextmanager
    def _outside_restored(self) -> Iterator[None]:
        """Keeps the seeds of a search from deciding the chance of the real game."""
        saved = list(map(generator_state, self._outside))
        try:
            yield
        finally:
            for generator, state in zip(self._outside, saved, strict=True):
                set_generator_state(generator, state)

    @cached_property
    def _outside(self) -> list[Any]:
        """The generators that copies share with the real game, such as the global ones."""
        own = {id(each) for each in self.copier.generators(self._spare)}
        return [each for each in find_generators(self._spare) if id(each) not in own]


def _moves(outcomes: Sequence[Outcome]) -> Moves:
    return Moves(
        [outcome.state for outcome in outcomes],
        np.array([outcome.reward for outcome in outcomes], np.float32),
        np.array([outcome.turn for outcome in outcomes], np.int8),
        np.array([outcome.truncated for outcome in outcomes], np.bool_),
    )


class StateInInfo(gymnasium.Wrapper[Any, Any, Any, Any]):
    """Adds a snapshot to every `info`, from which `Agent.choose` searches with the rules.

    Args:
        guard: Once it has caught a failure, there are no more snapshots.
    """

    def __init__(self, env: AnyEnv, rules: GymRules, guard: CopyGuard | None = None) -> None:
        super().__init__(env)
        self._guard = guard or CopyGuard(tolerates=False)
        self._rules, self._position = rules, (0, 0)

    def reset(
        self, *, seed: int | None = None, options: dict[str, Any] | None = None
    ) -> tuple[Any, Info]:
        """Resets the environment and adds its state to `info`."""
        observation, info = self.env.reset(seed=seed, options=options)
        self._position = (self._position[0] + 1 if seed is None else seed, 0)
        return observation, self._with_state(info)

    def step(self, action: Any) -> tuple[Any, Any, bool, bool, Info]:
        """Steps the environment and adds its state to `info`, unless the episode terminated."""
        observation, reward, terminated, truncated, info = self.env.step(action)
        self._position = (self._position[0], self._position[1] + 1)
        info = info if terminated else self._with_state(info)
        return observation, reward, terminated, truncated, info

    def _with_state(self, info: Info) -> Info:
        running = RunningEnv(self.env, self._position, int(info.get("to_play", 0)))
        if self._guard.failure is None:
            with self._guard.catching():
                return {**info, STATE: self._rules.copy(running)}
        return info
