# @package _global_
# Dots and boxes with four boxes, small enough to compare with exact play. A player who closes a box
# moves again. Three to ten minutes on one core.
defaults:
  - override /env: dots_and_boxes
  - override /network: mlp_wide
  - override /search: gumbel
  - override /replay: uniform
  - override /targets: outcome
  - override /evaluation: board

search:
  num_simulations: 16
  max_num_considered_actions: 16
  normalization: bounds
  value_scale: 0.2

selfplay:
  num_games: 128
  opening_fraction: 0.8
  max_opening_moves: 9

targets:
  td_steps: 12
  discount: 0.97

replay:
  capacity: 100_000
  min_size: 4_000
  samples_per_insert: 4.0

learner:
  num_steps: 9_000
  batch_size: 256
  num_unroll_steps: 4
  learning_rate: 4e-3
  warmup_steps: 100
  average_decay: 0.99
  value_loss_weight: 1.0

evaluation:
  interval: 1_500
  opponents: [random, perfect]
  games: 200
  max_opening_moves: 6
  num_simulations: 16
  exhaustive: true
