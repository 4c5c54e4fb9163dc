# @package _global_
# Mancala: observations are seed counts, and a player whose last seed lands in their store moves
# again. About ten minutes on two cores.
defaults:
  - override /env: mancala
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
  num_games: 256
  opening_fraction: 0.7
  max_opening_moves: 12

targets:
  td_steps: 100
  td_lambda: 0.97
  bootstrap: search
  discount: 0.99

replay:
  capacity: 1_000_000
  min_size: 10_000
  samples_per_insert: 2.0

learner:
  num_steps: 40_000
  batch_size: 256
  num_unroll_steps: 5
  learning_rate: 2e-3
  warmup_steps: 300
  average_decay: 0.995
  value_loss_weight: 1.0

runtime:
  overlap: true

evaluation:
  interval: 8_000
  opponents: [random, "rollout:100"]
  games: 100
  num_simulations: 32
