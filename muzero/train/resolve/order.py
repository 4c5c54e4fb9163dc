"""Makes the automatic choices of a new run, and logs each with its reason.

An explicit setting always wins, and a later step keeps what an earlier one chose.

`adapt` adds overrides to the command:

1. `algorithm`: the task's algorithm and its preset, unless `legacy` selects the latent model.
   `entities` may claim a single-player task after a few random moves.
2. `inheritance`: the interface of `init_from`.
3. `recipe_scales`: a warning if a recipe's scales were fitted to another environment.
4. `fit`: the algorithm's settings for the task and the budget.
5. `recorded`: the schedule and scales that suit recorded data.

The caller then validates the config, and `complete` fills in the settings that are still null,
from the environment and from random play (`probe`):

6. The previous action as an input, the action repeat, and any `history`.
7. `layouts` and the `encoder`. That precedes chance, whose codes would flatten an image.
8. The discount, which the returns of the next step depend on.
9. `scales`: chance, the reward scale, the supports and the search's value range. Then `loops`.
10. Observation normalization: the statistics of `init_from`, of recorded data or of random play.

A game with seats is not probed.
"""

import logging
from collections.abc import Callable, Sequence
from dataclasses import replace
from pkgutil import resolve_name
from typing import TYPE_CHECKING

from muzero.config.algorithms import ALGORITHMS, algorithm_of
from muzero.config.checks.single import single_problems
from muzero.config.discount import fit_discount
from muzero.config.schema import Config
from muzero.config.validate import check, problems
from muzero.train.resolve.algorithm import choose_algorithm, leaves_choice_to_task
from muzero.train.resolve.command import Choice, Command, Recompose, as_overrides, given_settings
from muzero.train.resolve.legacy import without_task_recipe
from muzero.train.resolve.recipe_scales import inherited_scales

if TYPE_CHECKING:
    from muzero.train.resolve.probe import Probe

logger = logging.getLogger(__name__)

Observer = Callable[[Config, Choice], None]
"""Receives the config after each choice."""


def adapt(
    config: Config, overrides: Sequence[str], recompose: Recompose, observe: Observer | None = None
) -> Config:
    """Returns a new run's config with the settings that suit its task, source, budget and data.

    Args:
        config: Composed from `overrides`, which take precedence.
        recompose: Composes the config from additional overrides followed by `overrides`.

    Raises:
        ValueError: A setting is invalid, or the algorithm does not support the task.
    """
    if any(single_problems(config)):  # the choices would compute with invalid values
        check(config)
    given = given_settings(without_task_recipe(config, overrides))
    name, reason = choose_algorithm(Command(config, given, recompose))
    if config.init_from is not None:
        from muzero.train.resolve.inheritance import inherit

        # The source's interface is compared with that of the adapter which the run will use.
        first, compose = ["env.seats=true"] if name == "seats" else [], recompose
        overrides, recompose = inherit(compose(first), overrides, lambda x: compose([*first, *x]))
        config = recompose([])
    if warning := inherited_scales(config, overrides):
        logger.warning(warning)
    overrides = without_task_recipe(config, overrides)
    plain = Command(config, given_settings(overrides), recompose)
    if name != "seats" and leaves_choice_to_task(Command(config, given, recompose)):
        from muzero.train.resolve.entities import by_default

        claimed = by_default(plain, given)
        if isinstance(claimed, Command):
            _report(claimed, observe)
            return claimed.config
        reason += f" (algorithm=muzero is not used, because {claimed})" if claimed else ""
    command = _fitted(plain, name, reason)
    is_optional = ALGORITHMS[name].alternative and "algorithm" in command.chosen
    if is_optional and (conflicts := problems(command.config)) and not problems(config):
        reason = f"{conflicts[0].partition(';')[0]} (the task alone would get algorithm={name})"
        command = _fitted(plain, "latent", reason)
    _report(command, observe)
    if not config.data.paths:
        return command.config
    from muzero.train.resolve.recorded import fit_to_data

    chosen = as_overrides(command.chosen)
    config = fit_to_data(command.config, overrides, lambda more: command.recompose(chosen + more))
    if observe:
        observe(config, Choice({}, "they suit the recorded data"))
    return config


def _fitted(command: Command, name: str, reason: str) -> Command:
    """Adds an algorithm's preset, and its settings for the task and the budget."""
    # The latent model has the settings of the other groups, and a recipe may describe any model.
    needs_preset = name != "latent" and not command.config.network.has_action_values
    preset = {"algorithm": name} if needs_preset and "algorithm" not in command.given else {}
    label = algorithm_of(command.config).name if name == "latent" else name
    command = replace(command, choices=(Choice(preset, reason, label),))
    fitted: Command = resolve_name(ALGORITHMS[name].fit)(command)
    return fitted


def _report(command: Command, observe: Observer | None) -> None:
    if observe and command.composed.init_from is not None:
        observe(command.composed, Choice({}, "the agent of init_from was trained with them"))
    for count, choice in enumerate(command.choices, 1):
        named = {"algorithm": choice.algorithm} if choice.algorithm else choice.settings
        prefix = f"Using {' '.join(as_overrides(named))}: " if named else ""
        logger.info("%s%s", prefix, choice.reason)
        if observe:
            observe(replace(command, choices=command.choices[:count]).config, choice)


def complete(config: Config, observe: Observer | None = None) -> Config:
    """Returns a new run's config, with unset settings chosen by probing the environment."""
    from muzero.envs.interface import DERIVED, saved_interface
    from muzero.envs.registry import describe_env, make_spec
    from muzero.train.resolve import scales
    from muzero.train.resolve.encoder import fit_encoder
    from muzero.train.resolve.fit.action_values import complete_exploration, complete_network
    from muzero.train.resolve.fit.muzero import fit_board
    from muzero.train.resolve.fit.seats import complete_seats
    from muzero.train.resolve.history import fit_history, leaves_history_open
    from muzero.train.resolve.layouts import fit_entities
    from muzero.train.resolve.loops import fit_revisit_cost
    from muzero.train.resolve.probe import Probe
    from muzero.train.resolve.recorded import fit_normalization

    def fitted(config: Config, reason: str | None) -> Config:
        if reason is not None:
            logger.info("%s: %s", config.env.name, reason)
        if observe:
            observe(config, Choice({}, reason or "the task asks for no other value"))
        return config

    if config.env.seats:
        config = complete_seats(config)
        return _finished(fitted(replace(config, env=describe_env(config.env)), None))
    chooses_inputs = getattr(config.env, "previous_action", False) is None
    chooses_history = leaves_history_open(config)
    config = scales.fit_previous_action(config)
    if chooses_inputs and getattr(config.env, "previous_action", False):
        config = fitted(config, "a memory also reads actions: env.previous_action=true")
    derived = saved_interface(config.env).get(DERIVED)
    config = fit_board(replace(config, env=describe_env(config.env)), derived)
    probe = Probe(fitted(config, None))
    config = fitted(*scales.fit_action_repeat(config, probe))
    if chooses_history:
        config = fitted(*fit_history(config, probe))
    config = fitted(*fit_entities(config, probe))
    config = fitted(*fit_encoder(config))
    if config.targets.discount is None:
        limit = make_spec(config.env).max_episode_steps
        config = fit_discount(config, limit)
        length = "have no known time limit" if limit is None else f"last up to {limit:,} moves"
        config = fitted(config, f"episodes {length}: targets.discount={config.targets.gamma:g}")
    config = fitted(*scales.fit_scales(config, probe))
    config = fitted(*complete_network(config, probe))
    config = fitted(*complete_exploration(config, probe))
    config = fitted(*fit_revisit_cost(config, probe))
    if "normalization" in saved_interface(config.env):
        logger.info("init_from: observations are normalized with the source's statistics")
    elif measured := fit_normalization(config):
        config = fitted(measured, "the recorded data decide how observations are normalized")
    else:
        config = fitted(*scales.fit_normalization(config, probe))
    config = _finished(replace(config, env=probe.with_random_score(config.env)), probe)
    if not config.data.offline:
        probe.report(config.env)
    return config


def _finished(config: Config, probe: "Probe | None" = None) -> Config:
    """Records the settings of the interface, and reads the weights of `init_from`."""
    from muzero.envs.interface import with_settings
    from muzero.envs.registry import make_spec

    config = with_settings(config, make_spec(config.env))
    if config.init_from is None:
        return config
    # Before the config is saved, so that `init_from=latest` does not find this run.
    from muzero.train.resolve.inheritance import report_differences
    from muzero.train.warm_start import read_initial_weights

    report_differences(config, probe)
    return read_initial_weights(config)
