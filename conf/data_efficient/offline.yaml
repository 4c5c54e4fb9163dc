# @package _global_
# Learns from recorded data only: discrete actions, vector observations.
# Values that come only from the search grow without bound on the model's errors, because no new
# data correct them. Here they learn from recorded rewards, and bootstrap from a shallow search.
defaults:
  - vector
  - _self_
  - override /replay: prioritized

targets:
  td_steps: 3
  search_value_age: null

replay:
  # Episode ends are rare, and uniform sampling hardly learns them.
  priority_exponent: 0.6
  importance_exponent: 0.4

reanalyze:
  fresh_fraction: 0.5
  num_simulations: 4
  # The recorded actions in the policy target already prevent entropy collapse.
  prior_weight: 1.0

learner:
  target_network_interval: 20
