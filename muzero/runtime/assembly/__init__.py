"""Helpers that `muzero.runtime.assembly.components` uses to create a run's objects from its config."""
