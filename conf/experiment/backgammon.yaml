# @package _global_
# Backgammon on a laptop CPU: a smaller version of Stochastic MuZero with learned chance codes
# (Antonoglou et al., 2022, appendix).
defaults:
  - override /env: backgammon
  - override /network: mlp_residual
  - override /search: gumbel
  - override /replay: uniform
  - override /targets: outcome
  - override /evaluation: board

search:
  # Each environment step takes two edges, so this searches as deep as 16 simulations of MuZero.
  num_simulations: 32
  # Dice change the value more than moves do. Normalized by the return bounds, the differences
  # between moves would be negligible.
  normalization: siblings
  value_scale: 0.5

selfplay:
  num_games: 64

replay:
  # A position takes 6.5 kB, nearly all of it for the policy over 1352 actions.
  capacity: 200_000
  min_size: 10_000
  samples_per_insert: 4.0

targets:
  # The outcome depends on many later dice rolls, so intermediate search values are mixed in.
  td_steps: 100
  td_lambda: 0.95

learner:
  num_steps: 50_000
  batch_size: 256
  num_unroll_steps: 4
  learning_rate: 4e-3
  average_decay: 0.99
  value_loss_weight: 1.0
  afterstate_value_loss_weight: 1.0

runtime:
  overlap: true

evaluation:
  interval: 2_500
  games: 100
