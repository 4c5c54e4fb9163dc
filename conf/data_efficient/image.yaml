# @package _global_
# Learns from few environment steps: discrete actions, grids or images. Rewards are often sparse and
# the model less accurate here, so values learn from n-step returns. Reanalyze refreshes policies.
defaults:
  - vector
  - _self_
  - override /network: mlp_grid
  - override /replay: prioritized

search:
  num_simulations: 6
  max_num_considered_actions: 6
  normalization: siblings

selfplay:
  segment_length: 50

targets:
  td_steps: 5
  bootstrap: target_network
  search_value_age: null

replay:
  # Rewards and fatal steps are rare, and uniform sampling hardly learns them.
  priority_exponent: 0.8
  importance_exponent: 0.3

reanalyze:
  fresh_fraction: 0.25

learner:
  learning_rate: 3e-3
  policy_loss_weight: 0.5
  latent_loss_weight: 0.0
  target_network_interval: 20
  average_decay: 0.9
