"""Starts a training run, for both `muzero-train` and `muzero.train(...)`.

`muzero.api` imports this module, so it must stay light.
"""
