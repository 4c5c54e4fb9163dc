"""The network with an ensemble of action values, the default for single-player tasks."""
