"""Creates a run's objects from its config. `components.Builder` uses the other modules."""
