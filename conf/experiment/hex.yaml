# @package _global_
# Hex on 5x5; env.parameters.board_size sets other sizes. 10 to 15 minutes on two cores.
defaults:
  - override /env: hex
  - override /network: resnet_small
  - override /search: gumbel
  - override /replay: uniform
  - override /targets: outcome
  - override /evaluation: board

search:
  num_simulations: 16
  max_num_considered_actions: 16
  normalization: bounds
  value_scale: 0.2
  bfloat16: null

selfplay:
  num_games: 256
  opening_fraction: 0.7
  max_opening_moves: 8

targets:
  td_steps: 25
  td_lambda: 0.97
  bootstrap: search
  discount: 0.99

replay:
  capacity: 400_000
  min_size: 10_000
  samples_per_insert: 1.5

learner:
  num_steps: 8_000
  batch_size: 256
  num_unroll_steps: 4
  learning_rate: 2e-3
  warmup_steps: 200
  average_decay: 0.99
  value_loss_weight: 1.0
  bfloat16: null

runtime:
  overlap: true

evaluation:
  interval: 2_000
  opponents: [random, "rollout:1000"]
  games: 50
  num_simulations: 64
