"""Composes the settings of an environment that is used without a run."""

from collections.abc import Sequence

from muzero.config.compose import compose, compose_unchecked
from muzero.config.schema import Config
from muzero.envs.registry import why_seats


def compose_env(settings: Sequence[str]) -> tuple[Config, str | None]:
    """Returns the config with `env.seats` as a new run would choose it, and the reason for seats.

    The reason is None if the game needs no seats, or if the settings ask for them.

    Raises:
        ValueError: A setting is invalid.
    """
    # With seats, the other sections are valid only after a run has chosen its algorithm.
    others = [each for each in settings if each.lstrip("+").partition("=")[0] != "env.seats"]
    config, is_given = compose(others), len(others) < len(settings)
    if is_given:
        config.env.seats = compose_unchecked(settings).env.seats
    reason = None if config.env.seats else why_seats(config.env)
    config.env.seats |= reason is not None and not is_given
    return config, reason
