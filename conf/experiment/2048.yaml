# @package _global_
# 2048 on a laptop CPU: a smaller version of Stochastic MuZero with learned chance codes (Antonoglou
# et al., 2022, appendix).
defaults:
  - override /env: "2048"
  - override /network: mlp_large
  - override /search: gumbel
  - override /replay: uniform
  - override /targets: td
  - override /evaluation: episodes

search:
  # Each environment step takes two edges, so this searches as deep as 16 simulations of MuZero.
  num_simulations: 32

selfplay:
  num_games: 64

targets:
  discount: 0.999
  td_steps: 10
  td_lambda: 0.5

replay:
  capacity: 500_000
  min_size: 5_000
  samples_per_insert: 4.0

learner:
  num_steps: 50_000
  batch_size: 256
  num_unroll_steps: 5
  learning_rate: 2e-3
  average_decay: 0.99

runtime:
  overlap: true

evaluation:
  interval: 2_500
  games: 20
