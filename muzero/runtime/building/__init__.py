"""Helpers that `muzero.runtime.build` uses to create a run's objects from its config."""
