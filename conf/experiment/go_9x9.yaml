# @package _global_
# Go on 9x9: for a large machine or a fleet (runtime=ray); two cores would take weeks.
defaults:
  - override /env: go
  - override /network: resnet
  - override /search: gumbel
  - override /replay: uniform
  - override /targets: outcome
  - override /evaluation: board

env:
  parameters:
    board_size: 9

search:
  num_simulations: 32
  normalization: bounds
  value_scale: 0.2
  bfloat16: null

selfplay:
  num_games: 512
  opening_fraction: 0.5
  max_opening_moves: 20

targets:
  td_steps: 162
  td_lambda: 0.97
  bootstrap: search

replay:
  capacity: 2_000_000
  min_size: 100_000
  samples_per_insert: 1.5

learner:
  num_steps: 200_000
  batch_size: 512
  num_unroll_steps: 5
  learning_rate: 2e-3
  warmup_steps: 1_000
  average_decay: 0.998
  value_loss_weight: 1.0
  bfloat16: null

runtime:
  overlap: true

evaluation:
  interval: 20_000
  opponents: [random, "rollout:100"]
  games: 40
  num_simulations: 64
