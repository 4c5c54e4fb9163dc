# @package _global_
# Backgammon with a learned model that predicts afterstates and chance outcomes. The search looks one
# move ahead, as TD-Gammon does.
defaults:
  - override /env: backgammon
  - override /network: mlp_frames_wide
  - override /search: gumbel
  - override /replay: uniform
  - override /targets: outcome
  - override /evaluation: board

env:
  afterstates: ${model_is:frames}

search:
  num_simulations: 64
  max_num_considered_actions: 64
  # With 21 rolls, a second move would need hundreds of simulations.
  max_depth: 1
  root_value: best
  # Dice change the value more than moves do, and they do the exploring.
  normalization: siblings
  value_scale: 2.0

selfplay:
  num_games: 64
  num_simulations: 16
  max_depth: 1
  segment_length: 25
  weights_interval: 4

targets:
  td_steps: 24
  td_lambda: 0.9
  bootstrap: search

replay:
  # Returns end in stored values, so old positions would hold the values back.
  capacity: 10_000
  min_size: 1_000
  samples_per_insert: 4.0

learner:
  num_steps: 60_000
  batch_size: 128
  num_unroll_steps: 1
  learning_rate: 2e-3
  weight_decay: 0.0
  value_loss: squared_error
  value_loss_weight: 3.0
  policy_loss_weight: 0.1
  average_decay: 0.9

runtime:
  overlap: true

evaluation:
  interval: 10_000
  games: 100
