"""Checks of a config, section by section. `muzero.config.validate` runs them all."""
