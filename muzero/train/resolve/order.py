"""Makes the automatic choices of a new run, and logs each with its reason.

An explicit setting always wins, and a later step keeps what an earlier one chose.

A game that needs `seats` gets its settings there, and skips the steps below.

`adapt` adds overrides to the command:

1. `inheritance`: the interface of `init_from`.
2. `recipe_scales`: a warning if a recipe's scales were fitted to another environment.
3. `boards` for a two-player game. Otherwise `algorithm`: action values, fitted to the
   `observations`, or the latent model with the `budget` presets.
4. `recorded`: the schedule and scales that suit recorded data.

The caller then validates the config, and `complete` fills in the settings that are still null,
from the environment and from random play (`probe`):

5. The previous action as an input, and the action repeat.
6. The `encoder`. It precedes chance, because chance codes would flatten an image.
7. The discount, which the returns of the next step depend on.
8. `scales`: chance, the reward scale, the supports and the search's value range.
9. Observation normalization: the statistics of `init_from`, of recorded data or of random play.
"""

import logging
from collections.abc import Callable, Sequence
from dataclasses import replace

from muzero.config.discount import fit_discount
from muzero.config.schema import Config
from muzero.train.resolve.algorithm import choose_algorithm
from muzero.train.resolve.budget import fit_to_budget
from muzero.train.resolve.command import without_task_recipe
from muzero.train.resolve.fit.muzero import choose_board_settings, fit_board
from muzero.train.resolve.fit.seats import choose_seats, complete_seats
from muzero.train.resolve.recipe_scales import inherited_scales

logger = logging.getLogger(__name__)


def adapt(
    config: Config, overrides: Sequence[str], recompose: Callable[[list[str]], Config]
) -> Config:
    """Returns a new run's config with the settings that suit its source, budget and data.

    Args:
        config: Composed from `overrides`, which take precedence.
        recompose: Composes the config from additional overrides followed by `overrides`.
    """
    if seated := choose_seats(config, overrides, recompose):
        return seated
    if config.init_from is not None:
        from muzero.train.resolve.inheritance import inherit

        overrides, recompose = inherit(config, overrides, recompose)
        config = recompose([])
    if warning := inherited_scales(config, overrides):
        logger.warning(warning)
    overrides = without_task_recipe(config, overrides)
    chosen = choose_board_settings(config, overrides, recompose)
    chosen = chosen or choose_algorithm(config, overrides, recompose)
    config = chosen or fit_to_budget(config, overrides, recompose)
    if not config.data.paths:
        return config
    from muzero.train.resolve.recorded import fit_to_data

    return fit_to_data(config, overrides, recompose)


def complete(config: Config) -> Config:
    """Returns a new run's config, with unset settings chosen by probing the environment."""
    from muzero.envs.interface import DERIVED, saved_interface, with_settings
    from muzero.envs.registry import describe_env, make_spec
    from muzero.train.resolve import scales
    from muzero.train.resolve.encoder import fit_encoder
    from muzero.train.resolve.probe import Probe
    from muzero.train.resolve.recorded import fit_normalization

    if config.env.seats:
        return _complete_with_seats(config)
    chooses_inputs = getattr(config.env, "previous_action", False) is None
    config = scales.fit_previous_action(config)
    if chooses_inputs and getattr(config.env, "previous_action", False):
        logger.info("%s: a memory also reads actions: env.previous_action=true", config.env.name)
    derived = saved_interface(config.env).get(DERIVED)
    config = fit_board(replace(config, env=describe_env(config.env)), derived)
    probe = Probe(config)

    def fitted(config: Config, reason: str | None) -> Config:
        if reason is not None:
            logger.info("%s: %s", config.env.name, reason)
        return config

    config = fitted(*scales.fit_action_repeat(config, probe))
    config = fitted(*fit_encoder(config))
    if config.targets.discount is None:
        limit = make_spec(config.env).max_episode_steps
        config = fit_discount(config, limit)
        length = "have no known time limit" if limit is None else f"last up to {limit:,} moves"
        config = fitted(config, f"episodes {length}: targets.discount={config.targets.gamma:g}")
    config = fitted(*scales.fit_scales(config, probe))
    if "normalization" in saved_interface(config.env):
        logger.info("init_from: observations are normalized with the source's statistics")
    else:
        config = fit_normalization(config) or fitted(*scales.fit_normalization(config, probe))
    config = with_settings(config, make_spec(config.env))
    if config.init_from is not None:
        # Before the config is saved, so that `init_from=latest` does not find this run.
        from muzero.train.resolve.inheritance import report_differences
        from muzero.train.warm_start import read_initial_weights

        report_differences(config, probe)
        config = read_initial_weights(config)
    if not config.data.offline:
        probe.report(config.env)
    return config


def _complete_with_seats(config: Config) -> Config:
    from muzero.envs.interface import with_settings
    from muzero.envs.registry import describe_env, make_spec
    from muzero.train.warm_start import read_initial_weights

    config = complete_seats(config)
    config = replace(config, env=describe_env(config.env))
    config = with_settings(config, make_spec(config.env))
    return config if config.init_from is None else read_initial_weights(config)
