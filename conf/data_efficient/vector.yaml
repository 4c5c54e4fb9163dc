# @package _global_
# Learns from few environment steps: discrete actions, vector observations.
# Every sampled position is searched again for its policy target, and so is the position from which
# its short return bootstraps. Old data then remain useful at a high replay ratio.
defaults:
  - _self_
  - override /network: mlp_smooth_deep
  - override /replay: prioritized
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
  # Values that come only from the search build on the model's errors, and are unstable.
  td_steps: 3
  bootstrap: search

replay:
  capacity: 1_000_000
  min_size: 1_000
  samples_per_insert: 96.0
  # Episode ends are rare, and uniform sampling hardly learns them.
  priority_exponent: 0.6
  importance_exponent: 0.4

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
  # Values move `td_steps` back in time per target update, so updates have to be frequent.
  target_network_interval: 40
  average_decay: 0.95

runtime:
  overlap: false

evaluation:
  games: 10
  noise: 0.0
