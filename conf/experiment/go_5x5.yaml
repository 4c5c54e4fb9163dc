# @package _global_
# Go on 5x5, scored by area. Fifteen to thirty minutes on two cores.
defaults:
  - override /env: go
  - override /network: resnet_small
  - override /search: gumbel
  - override /replay: uniform
  - override /targets: outcome
  - override /evaluation: board

env:
  parameters:
    board_size: 5

search:
  num_simulations: 24
  max_num_considered_actions: 16
  normalization: bounds
  value_scale: 0.2
  bfloat16: null

selfplay:
  num_games: 256
  opening_fraction: 0.5
  max_opening_moves: 12

targets:
  td_steps: 50
  td_lambda: 0.97
  bootstrap: search

replay:
  capacity: 600_000
  min_size: 20_000
  samples_per_insert: 1.5

learner:
  num_steps: 12_000
  batch_size: 256
  num_unroll_steps: 4
  learning_rate: 2e-3
  warmup_steps: 300
  average_decay: 0.995
  value_loss_weight: 1.0
  bfloat16: null

runtime:
  overlap: true

evaluation:
  interval: 3_000
  opponents: [random, "rollout:100"]
  games: 100
  num_simulations: 64
