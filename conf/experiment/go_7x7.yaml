# @package _global_
# Go on 7x7. With komi 9, perfect play is believed to end in a draw. Overnight on two cores.
defaults:
  - override /env: go
  - override /network: resnet_medium
  - override /search: gumbel
  - override /replay: uniform
  - override /targets: outcome
  - override /evaluation: board

env:
  parameters:
    board_size: 7
    komi: 9.0

search:
  num_simulations: 24
  max_num_considered_actions: 16
  normalization: bounds
  value_scale: 0.2
  bfloat16: null

selfplay:
  num_games: 256
  opening_fraction: 0.6
  max_opening_moves: 16

targets:
  td_steps: 98
  td_lambda: 0.97

replay:
  capacity: 1_000_000
  min_size: 50_000
  samples_per_insert: 1.5

learner:
  num_steps: 40_000
  batch_size: 256
  num_unroll_steps: 5
  learning_rate: 2e-3
  warmup_steps: 500
  average_decay: 0.998
  value_loss_weight: 1.0
  bfloat16: null

runtime:
  overlap: true

evaluation:
  interval: 10_000
  opponents: [random, "rollout:100"]
  games: 50
  num_simulations: 64
