"""Makes the automatic choices of a new run, and logs each with its reason.

    task   = probe.describe(env)
    config = defaults < algorithm(task) < settings(task, budget, hardware) < command

`adapt` adds overrides to the command. The caller then validates the config, and `complete` fills in
the settings that are still null. An explicit setting holds, or the command fails (`explicit`).
"""

import logging
from collections.abc import Callable, Sequence
from dataclasses import replace

from muzero.config.checks.runtime import runtime_problems
from muzero.config.checks.single import single_problems
from muzero.config.overrides import check_backbone
from muzero.config.runtime import RayRuntimeConfig
from muzero.config.schema import Config
from muzero.config.validate import check
from muzero.envs.interface import FALLBACKS, NO_CHANCE, with_interface
from muzero.envs.probe_progress import showing_progress
from muzero.envs.task.probe import Probe
from muzero.host.log_file import DETAIL
from muzero.train.resolve.command import (
    Choice,
    Command,
    Recompose,
    as_overrides,
    given_settings,
    unset,
)
from muzero.train.resolve.explicit import Explicit, check_algorithm, option_settings
from muzero.train.resolve.recipe_scales import inherited_scales

logger = logging.getLogger(__name__)

Observer = Callable[[Config, Choice], None]
"""Receives the config after each choice."""
_BY_BACKBONE = ("network.downsample", "network.norm")
"""Their valid values are not known until the network has been chosen."""


class Resolver:
    """Resolves one run at a time, with one probe for both steps.

    Args:
        joins_cluster: Whether the run will start. It then counts the hardware of the cluster at
            `runtime.address`, and tests a fleet's requirements before it chooses one.
    """

    def __init__(self, observe: Observer | None = None, *, joins_cluster: bool = False) -> None:
        self._joins_cluster = joins_cluster
        self._observe = observe
        self._probe = Probe()
        self._explicit: Explicit | None = None

    def adapt(self, config: Config, overrides: Sequence[str], recompose: Recompose) -> Config:
        """Returns a new run's config with the settings for its task, source, budget and data.

        Args:
            config: Composed from `overrides`, which take precedence.
            recompose: Composes the config from additional overrides followed by `overrides`.

        Raises:
            ValueError: A setting is invalid, or the algorithm does not support the task.
        """
        with showing_progress(config.env.name):
            return self._adapt(config, overrides, recompose)

    def _adapt(self, config: Config, overrides: Sequence[str], recompose: Recompose) -> Config:
        if any(each.setting not in _BY_BACKBONE for each in single_problems(config)):
            check(config)  # the choices would compute with invalid values
        from muzero.train.resolve import (  # they import torch
            algorithm,
            game_units,
            inheritance,
            memory,
            recorded,
        )

        self._probe = Probe()
        self._explicit = None
        typed = overrides
        config, recompose = self._with_options(config, overrides, recompose)
        config, recompose = self._with_cluster(config, recompose)
        own = given_settings(algorithm.without_task_recipe(config, overrides))
        options = algorithm.candidates(Command(config, own, recompose, self._probe))
        if config.init_from is not None:
            # The source's interface is compared with that of the adapter which the run will use.
            first = ["env.seats=true"] if options[0].name == "seats" else []
            compose = recompose
            overrides, recompose = inheritance.inherit(
                compose(first), overrides, lambda more: compose([*first, *more])
            )
            config = recompose([])
            self._report(config, Choice({}, "the agent of init_from was trained with them"))
        if warning := inherited_scales(config, overrides):
            logger.warning(warning)

        recipe = given_settings(overrides).get("experiment")
        overrides = algorithm.without_task_recipe(config, overrides)
        plain = Command(config, given_settings(overrides), recompose, self._probe, recipe)
        plain = replace(plain, will_start=self._joins_cluster)
        command = algorithm.fit_algorithm(plain, options, list(own))
        check_algorithm(command, typed)
        check_backbone(command.config, overrides)
        command = memory.fit_memory(game_units.fit_value_range(command))
        for warning in command.warnings:
            logger.warning("%s", warning)
        for fallback in command.fallbacks:  # the summary shows them, if the run gets that far
            logger.info("Fallback: %s", fallback, extra=DETAIL)
        for count, choice in enumerate(command.choices, 1):
            so_far = replace(command, choices=command.choices[:count]) if self._observe else command
            self._report(so_far.config, choice)

        # The choices so far were composed below the command. Later ones replace values.
        self._explicit = Explicit(typed, command.config)
        chosen = as_overrides(command.chosen)
        stated = [*as_overrides(option_settings(given_settings(typed))), *overrides]
        config = recorded.fit_to_data(
            command.config, stated, lambda more: command.recompose(chosen + more)
        )
        self._report(config, Choice({}, "they suit the recorded data"))
        return _with_guesses(config, command)

    def complete(self, config: Config) -> Config:
        """Returns a new run's config without unset settings, and with its task's description."""
        from muzero.train.resolve.completion import Completion  # imports torch

        with showing_progress(config.env.name):
            return Completion(config, self._probe, self._report).run()

    def _with_options(
        self, config: Config, overrides: Sequence[str], recompose: Recompose
    ) -> tuple[Config, Recompose]:
        """Gives the command's group options precedence over presets and automatic choices."""
        if not (settings := as_overrides(option_settings(given_settings(overrides)))):
            return config, recompose
        config = recompose(settings)
        self._report(config, Choice({}, "the command's options set them"))
        return config, lambda more: recompose([*more, *settings])

    def _with_cluster(self, config: Config, recompose: Recompose) -> tuple[Config, Recompose]:
        """Adds the hardware of the cluster, if the command names one but not its hardware."""
        from muzero.runtime.hardware import count_cluster

        runtime = config.runtime
        if not isinstance(runtime, RayRuntimeConfig) or runtime.address is None:
            return config, recompose
        if None not in (runtime.cores, runtime.gpus):
            return config, recompose
        if not self._joins_cluster or any(runtime_problems(config)):
            note = "The cluster was not contacted; runtime.cores and runtime.gpus name its hardware"
            self._report(config, Choice({}, note, is_note=True))
            return config, recompose
        cores, gpus = count_cluster(runtime)
        counted = unset(config, {"runtime.cores": cores, "runtime.gpus": gpus})
        config = recompose(as_overrides(counted))
        self._report(config, Choice(counted, "the cluster has them"))
        return config, lambda more: recompose([*as_overrides(counted), *more])

    def _report(self, config: Config, choice: Choice) -> None:
        if self._explicit is not None:
            self._explicit.check(config, choice)
        if named := {"algorithm": choice.algorithm} if choice.algorithm else choice.settings:
            extra = None if choice.algorithm else DETAIL
            logger.info("Using %s: %s", " ".join(as_overrides(named)), choice.reason, extra=extra)
        elif choice.is_note:
            logger.info("%s", choice.reason)
        if self._observe:
            self._observe(config, choice)


def _with_guesses(config: Config, command: Command) -> Config:
    """Saves the fallbacks, and the graph searches that the run may revise."""
    roles = ("selfplay", "evaluation")
    entries = {
        FALLBACKS: list(command.fallbacks),
        NO_CHANCE: [role for role in roles if command.chosen.get(f"{role}.graph_simulations")],
    }
    if found := {name: entry for name, entry in entries.items() if entry}:
        return replace(config, env=with_interface(config.env, **found))
    return config


def adapt(config: Config, overrides: Sequence[str], recompose: Recompose) -> Config:
    """Calls `Resolver.adapt`."""
    return Resolver().adapt(config, overrides, recompose)


def complete(config: Config) -> Config:
    """Calls `Resolver.complete`."""
    return Resolver().complete(config)
