# @package _global_
# 2048 with a learned model that predicts afterstates and chance outcomes. Self-play looks one
# move ahead, and evaluation searches deeper.
defaults:
  - override /env: "2048"
  - override /network: mlp_frames
  - override /search: gumbel
  - override /replay: uniform
  - override /targets: td
  - override /evaluation: episodes

env:
  afterstates: ${model_is:frames}

network:
  value_support_size: 129

search:
  num_simulations: 32
  max_num_considered_actions: 4
  root_value: best
  # Moves differ in value by a few percent, and chance does the exploring.
  normalization: siblings
  value_scale: 5.0

selfplay:
  num_games: 256
  num_simulations: 4
  max_depth: 1
  segment_length: 50
  weights_interval: 4

targets:
  discount: 0.999
  td_steps: 20
  td_lambda: 0.8
  bootstrap: search

replay:
  # Returns end in stored values, so old positions would hold the values back.
  capacity: 40_000
  min_size: 5_000
  samples_per_insert: 1.5

learner:
  num_steps: 60_000
  batch_size: 256
  num_unroll_steps: 1
  learning_rate: 2e-3
  weight_decay: 0.0
  value_loss_weight: 1.0
  policy_loss_weight: 0.1
  average_decay: 0.98

runtime:
  overlap: true

evaluation:
  interval: 15_000
  games: 20
