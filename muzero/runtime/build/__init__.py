"""Helpers that `muzero.runtime.build.components` uses to create a run's objects from its config."""
