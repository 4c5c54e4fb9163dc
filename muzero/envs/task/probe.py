"""Describes a task from its declarations and from one session of random play."""

from collections.abc import Callable, Mapping
from contextlib import ExitStack
from dataclasses import replace
from typing import Any

import numpy as np

from muzero.config.environments import EnvConfig, GymConfig
from muzero.config.schema import Config
from muzero.envs.check import state_across_resets
from muzero.envs.game import Information
from muzero.envs.interface import FOUND_HISTORY, saved_interface
from muzero.envs.normalization import Moments
from muzero.envs.registry import describe_env, make_rules, make_spec
from muzero.envs.task.allowance import Allowance, repeat_of
from muzero.envs.task.declaration import declaration
from muzero.envs.task.description import DECLARED, TaskDescription, declared_properties
from muzero.envs.task.detection import Sample, select_layout
from muzero.envs.task.draws import NUM_REPLAYED_MOVES, replay_differs
from muzero.envs.task.hidden_state import find_hidden_state
from muzero.envs.task.passes import keeps_numbers, passes_to_end
from muzero.envs.task.path_rewards import EPISODES_PER_TRIAL, NUM_TRIALS, find_path_rewards
from muzero.envs.task.random_play import RandomPlay, omitted_state
from muzero.envs.whole_batches import simulator_size
from muzero.layouts.base import Match, binary_layout

HISTORIES = (4, 8)
"""Numbers of frames. The shortest one that holds the revealing step is used."""
REPEATS = (1, 2, 4, 8, 16, 32)
"""Action repeats to compare if single actions find nothing; 1 is the control."""
ENOUGH_ENDS = 0.5
"""A smaller repeat, which gives finer control, needs this fraction of the best's terminations."""
ENOUGH_OUTCOMES = 8
RESET_CHECK_MOVES = 8
"""Moves beyond the longest episode in which to look for state that survives `reset()`."""
LONGEST_RESET_CHECK = 1_000
_READING = ("num_stacked_frames", "previous_action", "channels", "encoding")
"""The settings that a run may choose, and that change what random play sees."""


class Probe:
    """Measures the task of one run. It plays again only if the frames or the moves have changed.

    Every `config` must have the result of `describe_env`.
    """

    def __init__(self) -> None:
        self._allowance: Allowance | None = None
        self._results: dict[tuple[Any, ...], Any] = {}

    def describe(self, config: Config, layout: str | None = None) -> TaskDescription:
        """Returns the description of a task without seats.

        Args:
            layout: The name of the one to look for, or `any`. None saves that time.

        Raises:
            ValueError: A declaration is invalid, or a declared layout does not fit.
        """
        env = config.env
        if env.kind == "atari":  # its rewards are clipped, and its loops gain nothing
            return self._with_layout(TaskDescription(terminates=True), config, "any", {})
        entries = self._once("declaration", env, lambda: declaration(env))
        declared = declared_properties(env.name, entries)
        task = self._once("play", env, lambda: self._measure(config))

        wanted = declared.pop("layout", "any")
        if layout == "any" and wanted == "none":
            task = _with(task, "layout", "none", "the environment declares no layout")
        elif layout is not None:
            kind = wanted if layout == "any" else layout
            task = self._with_layout(task, config, kind, entries)
            if layout == "any" and kind not in ("any", task.layout):
                raise ValueError(
                    f"{env.name} declares the layout {kind!r}, but {task.evidence['layout']}; "
                    "correct its metadata"
                )

        played = replace(self.played(config), discount=config.targets.discount or 1.0)
        task = replace(_with_loops(task, played), largest_return=played.largest_return)
        if isinstance(env, GymConfig):
            task = self._with_information(task, config, env)
        for name, value in declared.items():
            task = _with(task, name, value, DECLARED)
        return task

    def played(self, config: Config) -> RandomPlay:
        """Returns the moves from which the description is measured."""
        return self._once("moves", config.env, lambda: self.steps(config).play(config.env))

    def steps(self, config: Config) -> Allowance:
        """Returns the budget of random steps, which the first caller's config decides."""
        self._allowance = self._allowance or Allowance(config)
        return self._allowance

    def action_repeat(self, config: Config) -> tuple[int, str]:
        """Returns how often to repeat each action, and the evidence.

        In a simulation with small time steps, random actions cancel out. So if all of them have the
        same cost and no episode terminates, repeats are compared over equally many simulator steps.
        """
        env = config.env
        assert isinstance(env, GymConfig)
        ends: dict[int, int] = {}
        if env.num_players == 1 and self.played(config).found_nothing:
            ends = self.steps(config).count_ends(env, REPEATS)
        most = max(ends.values(), default=0)
        if most <= 1:
            return 1, "repeated actions are not needed"
        times = next(number for number in REPEATS if ends[number] >= ENOUGH_ENDS * most)
        return times, (
            f"random moves ended {ends[1]} episodes, and {ends[times]} in as many steps when each "
            f"was played {times} times in a row"
        )

    def moments(self, config: Config) -> Moments:
        """Returns the statistics of the frames, after any normalization that they already have."""
        if "normalization" in saved_interface(config.env):
            again = Allowance(config)
            played = again.play(config.env)
            self.steps(config).num_steps += again.num_steps
        else:
            played = self.played(config)
        assert played.moments is not None
        return played.moments

    def random_score(self, config: Config) -> list[float] | None:
        """Returns the mean score of a single player's random episodes, and its standard error."""
        if getattr(config.env, "num_players", None) != 1:
            return None
        scores = self.played(config).scores
        if len(scores) < 2:
            return None
        measured = scores.mean(), scores.std(ddof=1) / len(scores) ** 0.5
        return [float(f"{each:.6g}") for each in measured]

    def warnings(self, config: Config, task: TaskDescription) -> list[str]:
        """Returns the warnings of state that the observations omit or that survives a reset."""
        env = config.env
        if env.kind == "atari":
            return []
        played = self.played(config)
        warnings = [omitted_state(env, played)]
        if task.has_path_rewards:
            warnings.append(
                f"{env.name}: the last reward depends on the path, which the observation does not "
                f"show: {task.evidence['has_path_rewards']}. No model can predict that, and only "
                "the returns of whole episodes can teach it, as algorithm=muzero uses them. To "
                "learn faster, pay each move's part of the total in that move, or add the total so "
                "far to the observation"
            )
        if isinstance(env, GymConfig):
            # Some state changes only when an episode ends. The check plays three times.
            wanted = min(played.longest, LONGEST_RESET_CHECK) + RESET_CHECK_MOVES
            cost = 3 * repeat_of(env) * simulator_size(env, make_spec(env))
            if num_moves := self.steps(config).take(wanted, cost, least=RESET_CHECK_MOVES):
                warnings.append(state_across_resets(env, num_moves))
        return [warning for warning in warnings if warning]

    def _with_information(
        self, task: TaskDescription, config: Config, env: GymConfig
    ) -> TaskDescription:
        """Adds the chance and the secrets that random play misses if no position repeats."""
        has_rules = config.search.dynamics == "rules"
        if has_rules and env.stochastic is None:
            task = replace(task, has_chance=self._once("copies", env, lambda: _copies_differ(env)))
        if env.num_players == 1 and not has_rules:  # these models predict the expected outcome
            return task
        found = self._once("information", env, lambda: _information(env))
        if found.hidden is not None:
            task = _with(task, "has_hidden_information", True, found.hidden)
        return replace(task, has_chance=task.has_chance or found.has_chance)

    def _once[T](self, name: str, env: EnvConfig, compute: Callable[[], T]) -> T:
        key = name, repeat_of(env), *(getattr(env, each, None) or None for each in _READING)
        if key not in self._results:
            self._results[key] = compute()
        result: T = self._results[key]
        return result

    def _measure(self, config: Config) -> TaskDescription:
        """Returns the properties that need no layout."""
        played = self.played(config)
        is_gym = isinstance(config.env, GymConfig)
        task = TaskDescription(
            has_chance=played.stochastic if is_gym else make_rules(config.env).num_outcomes > 0,
            has_illegal_actions=played.has_illegal_actions,
            terminates=played.num_ends > 0,
            always_terminates=played.num_ends == int((played.onward == 0.0).sum()) > 0,
            longest_episode=played.longest,
            largest_reward=played.largest_reward,
            mean_reward=played.mean_reward,
            num_steps=played.num_steps,
            has_finished=played.finished > 0.0,
            draws_random_numbers=played.draws_random_numbers,
        )
        env = config.env
        if not isinstance(env, GymConfig):
            return task
        if env.num_players > 1:
            is_paid = played.rewards != 0.0
            is_outcome = (played.onward == 0.0) & (np.abs(played.rewards) == played.largest_reward)
            pays_outcomes = is_paid.sum() >= ENOUGH_OUTCOMES and is_outcome[is_paid].all()
            return replace(task, pays_outcomes=bool(pays_outcomes))
        if FOUND_HISTORY in saved_interface(env):
            return replace(task, num_frames=env.num_stacked_frames)
        if env.num_stacked_frames > 1:
            return task
        if evidence := self._path_rewards(config, env, played):
            task = _with(task, "has_path_rewards", True, evidence)
        return _with_history(task, played)

    def _path_rewards(self, config: Config, env: GymConfig, played: RandomPlay) -> str | None:
        """Looks for a total that is paid at the end, if the last rewards vary more than others."""
        is_last = played.onward == 0.0
        varies = len(set(played.rewards[is_last])) > len(set(played.rewards[~is_last]))
        if not (varies and played.num_ends):
            return None
        spec = make_spec(env)
        if spec.is_batched or spec.actions.is_row:
            return None
        cost = EPISODES_PER_TRIAL * played.longest * repeat_of(env)
        return find_path_rewards(env, played.longest, self.steps(config).take(NUM_TRIALS, cost))

    def _with_layout(
        self, task: TaskDescription, config: Config, wanted: str, declared: Mapping[str, Any]
    ) -> TaskDescription:
        env = config.env
        spec = make_spec(env)
        with ExitStack() as resources:
            sample = Sample(
                config=config,
                spec=spec,
                declared=declared,
                is_named=wanted != "any",
                once=lambda name, compute: self._once(name, env, compute),
                played=lambda: self.played(config),
                allowance=self.steps(config),
                resources=resources,
            )
            if spec.num_players == 2 and not spec.actions.is_row:
                return self._with_game(task, sample, wanted)
            task = _with_match(task, select_layout(sample, wanted))

        is_exact = binary_layout(task.found) is not None
        if is_exact and not (task.has_chance or task.draws_random_numbers or spec.is_batched):
            differs = self._once("replay", env, lambda: self._replay_differs(config))
            task = replace(task, draws_random_numbers=differs)
        return task

    def _replay_differs(self, config: Config) -> bool:
        wanted = min(self.played(config).longest, NUM_REPLAYED_MOVES)
        num_moves = self.steps(config).take(wanted, 2 * repeat_of(config.env))
        return replay_differs(config.env, num_moves)

    def _with_game(self, task: TaskDescription, sample: Sample, wanted: str) -> TaskDescription:
        config = sample.config
        env = config.env
        match, measured = self._once(
            f"game {wanted}", replace(env, num_stacked_frames=1), lambda: _game(sample, wanted)
        )
        task = replace(_with_match(task, match), **measured)
        if isinstance(env, GymConfig) and env.num_stacked_frames < task.num_frames:
            # In one frame, the end after a pass looks random.
            stacked = describe_env(replace(env, num_stacked_frames=task.num_frames))
            task = replace(task, has_chance=self.played(replace(config, env=stacked)).stochastic)
        return task


def _game(sample: Sample, wanted: str) -> tuple[Match | list[str], dict[str, Any]]:
    """Returns the layout of a two-player game, and the properties that need none."""
    match = select_layout(sample, wanted)
    games = sample.games
    measured = {
        "num_players": 2,
        "game_length": float(len(games.game) / (games.game[-1] + 1)),
        "branching_factor": float(games.legal.sum(1).mean()),
    }
    if not isinstance(match, Match) or "num_frames" not in match.properties:
        measured["num_frames"] = max(passes_to_end(sample.env, games, keeps_numbers(games)), 1)
    return match, measured


def _with_match(task: TaskDescription, match: Match | list[str]) -> TaskDescription:
    if not isinstance(match, Match):
        return _with(replace(task, misfits=tuple(match)), "layout", "none", ", and ".join(match))
    task = replace(task, found=match.layout, hypothesis=match.hypothesis, **match.properties)
    return _with(task, "layout", match.layout.name, match.evidence or match.layout.summary)


def _with(task: TaskDescription, name: str, value: Any, evidence: str) -> TaskDescription:
    return replace(task, **{name: value}, evidence={**task.evidence, name: evidence})


def _with_history(task: TaskDescription, played: RandomPlay) -> TaskDescription:
    trace = played.trace
    if trace is None or (found := find_hidden_state(trace)) is None:
        return task
    is_reward = found.target == trace.frames.shape[2]
    evidence = (
        f"the step {found.lag} earlier explains {1.0 - found.after / found.before:.0%} of what the "
        "latest one does not, about "
        f"{'the reward' if is_reward else f'the change of feature {found.target}'}"
    )
    return _with(task, "num_frames", next(x for x in HISTORIES if x > found.lag), evidence)


def _with_loops(task: TaskDescription, played: RandomPlay) -> TaskDescription:
    loops = played.loops
    if loops is None or (played.onward < 0.0).any():  # an opponent can leave any loop
        return task
    # The search of a grid compares the states that its moves reach, so chance does not mislead it.
    is_exact = binary_layout(task.found) is not None
    if not is_exact and (played.stochastic or len(loops.rates) == 0):
        return task
    if len(loops.rates) == 0:
        # A cost of every move would apply in a loop too, but a reward is usually one for progress.
        idle_reward = min(float(np.median(played.rewards)), 0.0)
        return _with(task, "idle_reward", idle_reward, "random play closed no loop")
    if loops.is_blocked.all():  # staying is then the task, and not an invalid move
        loops = loops._replace(is_blocked=np.zeros_like(loops.is_blocked))
    idle_reward = float(np.median(loops.rates[~loops.is_blocked]))
    if evidence := loops.why_waiting_pays(idle_reward):
        return _with(task, "idle_reward", None, evidence)
    return _with(task, "idle_reward", idle_reward, "loops gain nothing")


def _information(env: GymConfig) -> Information:
    from muzero.envs.gym.information import measure_information  # needs gymnasium

    return measure_information(env)


def _copies_differ(env: GymConfig) -> bool:
    from muzero.envs.gym.check_copies import check_copies  # needs gymnasium

    return check_copies(env)
