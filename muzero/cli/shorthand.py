"""Former location of `atari_setting`."""

from muzero.config.overrides import atari_setting

__all__ = ["atari_setting"]
