# @package _global_
# Tic-tac-toe from scratch to perfect play on a laptop CPU.
defaults:
  - override /env: tictactoe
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
  # Openings decide which positions are seen, and positions after a blunder matter as much as
  # others.
  opening_fraction: 0.8
  max_opening_moves: 8

targets:
  td_steps: 9
  # Below 1, a quick win is worth more than a slow one. This distinguishes a winning move from one
  # that only keeps an advantage against an opponent who still blunders.
  discount: 0.95

replay:
  capacity: 40_000
  samples_per_insert: 4.0

learner:
  num_steps: 3_500
  batch_size: 256
  num_unroll_steps: 3
  learning_rate: 6e-3
  average_decay: 0.98
  value_loss_weight: 1.0

runtime:
  overlap: true

evaluation:
  interval: 1_000
  opponents: [perfect]
  games: 500
  num_simulations: 16
  exhaustive: true
