"""Fills in the settings that are still null, from the description of the task."""

import logging
from collections.abc import Callable
from dataclasses import replace
from pkgutil import resolve_name
from typing import Any

from muzero.config.algorithms import ALGORITHMS, algorithm_of
from muzero.config.environments import GymConfig
from muzero.config.schema import Config
from muzero.envs.check import copy_problem
from muzero.envs.check_rewards import check_rewards
from muzero.envs.interface import (
    DERIVED,
    FALLBACKS,
    FOUND_HISTORY,
    NO_CHANCE,
    PROBE_STEPS,
    RANDOM_SCORE,
    TASK,
    saved_interface,
    with_interface,
    with_settings,
)
from muzero.envs.registry import describe_env, make_spec
from muzero.envs.task.description import TaskDescription
from muzero.envs.task.probe import Probe
from muzero.host.log_file import DETAIL
from muzero.layouts.base import GameLayout, Layout, TrackedLayout
from muzero.layouts.registry import all_layouts, network_layout
from muzero.network.custom import layout_class
from muzero.train.resolve import dynamics, encoder, recorded, scales
from muzero.train.resolve.command import Choice, unset, with_values
from muzero.train.resolve.fit.muzero import layout_entry
from muzero.train.resolve.game_units import unit_warnings
from muzero.train.resolve.inheritance import report_differences
from muzero.train.resolve.rescaling import fit_normalization
from muzero.train.warm_start import read_initial_weights

logger = logging.getLogger(__name__)

RULES: tuple[Callable[[Config, TaskDescription], Choice], ...] = (
    scales.choose_chance,
    scales.choose_scales,
    scales.choose_revisit_cost,
)
"""Each sees the choices of those before it. The rules of the algorithms follow them."""
_PROBED = (
    *("env.action_repeat", "env.reward_scale", "env.stochastic", "env.normalize_observations"),
    *("search.min_value_range", "selfplay.held_action_rate"),
)


class Completion:
    """The steps of `Resolver.complete`. Each replaces `config`, and reports its choice."""

    def __init__(
        self, config: Config, probe: Probe, report: Callable[[Config, Choice], None]
    ) -> None:
        self.config = config
        self._probe = probe
        self._report = report

    def run(self) -> Config:
        """Returns the complete config. A game with seats is not probed."""
        task = None
        adapted = saved_interface(self.config.env)
        if complete := algorithm_of(self.config).choices.without_probe:
            self.config = resolve_name(complete)(self.config)
            self.config.env = describe_env(self.config.env)
            self._apply(Choice({}, "the task asks for no other value"))
        else:
            task = self._describe()
            self._check_rewards()
            own = (resolve_name(x) for each in ALGORITHMS.values() for x in each.choices.rules)
            for rule in (*RULES, *own):
                self._apply(rule(self.config, task or TaskDescription()))
            self._normalize()
        if self.config.network.transition == "auto":
            self._apply(Choice({"network.transition": "latent"}, "no other model was chosen"))
        if task is not None:
            self._record(task)
            self._save(
                NO_CHANCE, adapted.get(NO_CHANCE, [] if _is_exact(self.config, task) else None)
            )
        self._save(FALLBACKS, adapted.get(FALLBACKS))
        self._apply(dynamics.begin_with_rules(self.config))

        config = with_settings(self.config, make_spec(self.config.env))
        if config.init_from is None:
            return config
        report_differences(config, task)
        # Before the config is saved, so that `init_from=latest` does not find this run.
        return read_initial_weights(config)

    def _apply(self, choice: Choice) -> None:
        self.config = with_values(self.config, choice.settings)
        self._report(self.config, choice)

    def _save(self, name: str, entry: Any) -> None:
        if entry is not None:
            self.config.env = with_interface(self.config.env, **{name: entry})

    def _describe(self) -> TaskDescription | None:
        """Fixes the frames, the moves and the discount, and describes the task in those terms."""
        given = self.config
        probe = self._probe
        layout = saved_interface(given.env).get(DERIVED)
        self._apply(scales.choose_previous_action(given))
        self.config = replace(self.config, env=describe_env(self.config.env))
        self._save(DERIVED, layout)
        # An unset `env.stochastic` has the probe check the copies.
        has_copies = given.search.dynamics == "rules" and not given.data.offline
        has_copies &= getattr(given.env, "stochastic", None) is not None
        if has_copies and (problem := copy_problem(self.config.env)):
            raise ValueError(problem)

        is_probed = _needs_probe(given)
        if unset(given, {"env.action_repeat": None}):
            times, reason = probe.action_repeat(self.config)
            self._apply(Choice({"env.action_repeat": times}, reason))
        if is_probed and unset(given, {"env.previous_action": None}):
            task = probe.describe(self.config)
            if history := algorithm_of(self.config).choices.history:
                self._apply(resolve_name(history)(self.config, task))
        if self.config.env.num_stacked_frames != given.env.num_stacked_frames:
            self.config.env = describe_env(self.config.env)
            self._save(FOUND_HISTORY, True)
        self._apply(encoder.choose(self.config))
        self._apply(scales.choose_discount(self.config))
        if not is_probed:
            return None

        network = given.network
        kind = "any" if layout is not None or network.reads_layout else None
        named = layout_class(network) or network_layout(network, Layout)
        if named and named.name in all_layouts(Layout) and not issubclass(named, TrackedLayout):
            kind = named.name
        task = probe.describe(self.config, kind)
        game = network_layout(network, GameLayout)
        if game and task.num_players == 2 and game.name != task.layout:
            task = probe.describe(self.config, game.name)
        if layout is None and kind is not None:
            self._save(DERIVED, layout_entry(self.config, task))
        return task

    def _check_rewards(self) -> None:
        """Runs the checker's tests of a two-player game, whose moves count as the probe's."""
        env = self.config.env
        if not isinstance(env, GymConfig) or env.num_players != 2 or self.config.data.offline:
            return
        steps = self._probe.steps(self.config)
        problem, warnings = check_rewards(env, lambda: steps.take(1, 1) > 0)
        if problem:
            raise ValueError(problem)
        for warning in warnings:
            logger.warning("%s", warning)

    def _normalize(self) -> None:
        """Takes the statistics of `init_from`, of recorded data or of random play."""
        config = recorded.with_source_statistics(self.config) or self.config
        reason: str | None = "observations are normalized with the source's statistics"
        if "normalization" not in saved_interface(config.env):
            measure = recorded.data_moments if config.data.offline else self._probe.moments
            config, reason = fit_normalization(config, measure)
        self.config = config
        self._apply(
            Choice({}, reason or "the observations need no rescaling", is_note=bool(reason))
        )

    def _record(self, task: TaskDescription) -> None:
        """Saves and logs the description, with the problems that random play revealed."""
        config = self.config
        self._save(TASK, task.properties())
        self._save(RANDOM_SCORE, self._probe.random_score(config))
        warnings = [] if config.data.offline else self._probe.warnings(config, task)
        if config.env.kind == "open_spiel":
            warnings += unit_warnings(config, self._probe.played(config).moments)
        for warning in warnings:
            logger.warning("%s", warning)
        num_steps = self._probe.steps(config).num_steps
        budget = ", in addition to replay.max_env_steps"
        if config.env.tracker:  # its probe learns something that the agent needs
            self._save(PROBE_STEPS, num_steps)
            budget = " of replay.max_env_steps"
        logger.info(
            "%s: the random-policy probe used up to %s environment steps%s\n%s",
            config.env.name,
            f"{num_steps:,}",
            "" if config.replay.max_env_steps is None else budget,
            "\n".join(task.lines()),
            extra=DETAIL,
        )


def _is_exact(config: Config, task: TaskDescription) -> bool:
    """Returns whether the model has no chance outcomes because random play showed none."""
    if not isinstance(config.env, GymConfig) or task.has_chance or config.env.stochastic:
        return False
    if config.network.is_scalar or config.network.has_action_values:  # they allow for chance
        return False
    return config.search.dynamics == "learned" and not make_spec(config.env).actions.is_row


def _needs_probe(config: Config) -> bool:
    """Returns False for Atari's pixels, offline runs, and recipes that state all their scales."""
    if config.env.kind == "atari":
        return config.env.tracker is not None
    if config.data.offline:
        return config.network.reads_layout
    is_derived = config.network.reads_layout or config.network.has_action_values
    has_nulls = bool(unset(config, dict.fromkeys(_PROBED)))
    return is_derived or has_nulls or config.env.kind == "open_spiel" or bool(config.init_from)
