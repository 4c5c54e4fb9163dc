"""Optional fast paths: CPU kernels for the built-in networks, and CUDA graphs.

They are applied to plain networks from outside: `training.apply` does so for the learner, and
`muzero.inference.local.make_evaluator` for searches. A kernel must first reproduce the modules that
it replaces (`verification.py`). `learner.backend=torch` and `search.backend=torch` turn them off.
"""
