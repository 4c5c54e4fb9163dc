"""Makes the automatic choices of a new run."""

import logging
from collections.abc import Callable, Sequence
from dataclasses import replace

from muzero.config.discount import fit_discount
from muzero.config.schema import Config
from muzero.train.resolve.algorithm import choose_algorithm
from muzero.train.resolve.budget import fit_to_budget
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
    if config.init_from is not None:
        from muzero.train.resolve.inheritance import inherit

        overrides, recompose = inherit(config, overrides, recompose)
        config = recompose([])
    if warning := inherited_scales(config, overrides):
        logger.warning(warning)
    chosen = choose_algorithm(config, overrides, recompose)
    config = chosen or fit_to_budget(config, overrides, recompose)
    if not config.data.paths:
        return config
    from muzero.train.resolve.recorded import fit_to_data

    return fit_to_data(config, overrides, recompose)


def complete(config: Config) -> Config:
    """Returns a new run's config, with unset settings chosen by probing the environment."""
    from muzero.envs.interface import saved_interface, with_settings
    from muzero.envs.registry import describe_env, make_spec
    from muzero.train.resolve import scales
    from muzero.train.resolve.encoder import fit_encoder
    from muzero.train.resolve.probe import Probe
    from muzero.train.resolve.recorded import fit_normalization

    config = scales.fit_previous_action(config)
    config = replace(config, env=describe_env(config.env))
    probe = Probe(config)

    def fitted(config: Config, reason: str | None) -> Config:
        if reason is not None:
            logger.info("%s: %s", config.env.name, reason)
        return config

    config = fitted(*scales.fit_action_repeat(config, probe))
    config = fitted(*fit_encoder(config))
    if config.targets.discount is None:
        config = fit_discount(config, make_spec(config.env).max_episode_steps)
        logger.info("%s: targets.discount=%g", config.env.name, config.targets.gamma)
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
