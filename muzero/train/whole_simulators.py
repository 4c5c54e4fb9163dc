"""Makes self-play use every environment of a simulator whose factory fixes their number."""

import logging
from dataclasses import replace

from muzero.config.schema import Config
from muzero.envs.base import EnvSpec
from muzero.envs.whole_batches import simulator_size, whole_batch

logger = logging.getLogger(__name__)


def with_whole_simulators(config: Config, spec: EnvSpec) -> Config:
    """Returns `config` itself, or a copy in which `selfplay.num_games` is rounded up.

    Any further environment would be stepped without being trained on or counted. This holds for
    resumed runs and explicit values too, so it is not one of a new run's automatic choices.
    """
    size, wanted = simulator_size(config.env, spec), config.selfplay.num_games
    # With central inference, each half of a worker's games has simulators of its own.
    is_split = size > 1 and getattr(config.runtime, "inference", None) == "central"
    num_games = whole_batch(wanted, 2 * size if is_split else size)
    if num_games == wanted:
        return config
    logger.warning(
        "%s always steps %d environments at once, so selfplay.num_games is %d instead of %d. A "
        "factory with a parameter num_envs can run any number",
        spec.name,
        size,
        num_games,
        wanted,
    )
    return replace(config, selfplay=replace(config.selfplay, num_games=num_games))
