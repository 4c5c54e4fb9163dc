"""One network for any board game, built from the description in `muzero.envs.task`."""
