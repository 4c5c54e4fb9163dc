# @package _global_
# Learns from recorded data only: discrete actions, vector observations.
# No new data correct the model's errors, so the search that values bootstrap from is shallow.
defaults:
  - vector
  - _self_

reanalyze:
  fresh_fraction: 0.5
  num_simulations: 4
  # The recorded actions in the policy target already prevent entropy collapse.
  prior_weight: 1.0

learner:
  target_network_interval: 20
