"""The table of algorithms."""

from collections.abc import Callable
from dataclasses import dataclass

from muzero.config.legacy import transition_of
from muzero.config.schema import Config


@dataclass(frozen=True, slots=True, kw_only=True)
class Algorithm:
    """A way to train, whose preset is `conf/algorithm/<name>.yaml`.

    Functions are given as `module:name`, because they belong to higher layers and are slow to
    import.
    """

    name: str
    is_used: Callable[[Config], bool]
    """Whether a config trains with it. Runs save only settings, and not the name."""
    fit: str
    """Takes a new run's `Command`, and adds the settings that suit its task and budget."""


ALGORITHMS = {
    each.name: each
    for each in (
        Algorithm(
            name="seats",
            is_used=lambda config: config.env.seats,
            fit="muzero.train.resolve.fit.seats:fit",
        ),
        Algorithm(
            name="action_values",
            is_used=lambda config: config.network.has_action_values,
            fit="muzero.train.resolve.fit.action_values:fit",
        ),
        Algorithm(
            name="muzero",
            is_used=lambda config: transition_of(config.network) == "changes",
            fit="muzero.train.resolve.fit.muzero:fit",
        ),
        Algorithm(
            name="latent",
            is_used=lambda config: True,
            fit="muzero.train.resolve.fit.latent:fit",
        ),
    )
}


def algorithm_of(config: Config) -> Algorithm:
    """Returns the first row of `ALGORITHMS` that the config uses."""
    return next(each for each in ALGORITHMS.values() if each.is_used(config))
