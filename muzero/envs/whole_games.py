"""Turns off the settings that shorten episodes or change scores only for training."""

from dataclasses import replace

from muzero.config.environments import AtariConfig, EnvConfig, GymConfig

_ENVPOOL_ARGUMENTS = ("episodic_life", "reward_clip")


def whole_games[AnyConfig: EnvConfig](config: AnyConfig) -> AnyConfig:
    """Returns the settings under which a game outlasts a lost life and reports its raw score."""
    if isinstance(config, AtariConfig):
        return replace(config, episodic_life=False)
    if isinstance(config, GymConfig) and config.library == "envpool":
        off = {name: False for name in _ENVPOOL_ARGUMENTS if name in config.kwargs}
        return replace(config, kwargs=config.kwargs | off)
    return config
