# @package _global_
# Learns from few environment steps: discrete actions, vector observations.
# Every sampled position is searched again, and that search gives both its policy and its value
# target. The targets are then off-policy, so old data remain useful at a high replay ratio.
defaults:
  - _self_
  - override /network: mlp_smooth_deep
  - override /reanalyze: sampled

search:
  num_simulations: 8
  # The model is inaccurate beyond the depth that it is trained for.
  max_depth: ${learner.num_unroll_steps}
  root_value: policy

selfplay:
  num_games: 4
  segment_length: 25
  weights_interval: 20

targets:
  td_steps: 1
  bootstrap: search
  search_value_age: 0

replay:
  capacity: 1_000_000
  min_size: 1_000
  samples_per_insert: 96.0

reanalyze:
  batch_size: 512

learner:
  batch_size: 128
  num_unroll_steps: 2
  optimizer: adamw
  learning_rate: 2e-3
  final_learning_rate_fraction: 0.05
  weight_decay: 0.1
  latent_loss_weight: 5.0
  # Values move about one step back in time per target update, so updates have to be frequent.
  target_network_interval: 40
  average_decay: 0.95

runtime:
  overlap: false

evaluation:
  games: 10
  noise: 0.0
