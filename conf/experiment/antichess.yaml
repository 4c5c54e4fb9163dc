# @package _global_
# Antichess: the search samples from thousands of moves. About half an hour on two cores.
defaults:
  - override /env: antichess
  - override /network: mlp_large
  - override /search: sampled
  - override /replay: uniform
  - override /targets: outcome
  - override /evaluation: board

search:
  num_simulations: 16
  max_num_considered_actions: 16
  num_sampled_actions: 16
  normalization: bounds
  value_scale: 0.2

selfplay:
  num_games: 64
  opening_fraction: 0.5
  max_opening_moves: 30

targets:
  # Blunders decide the outcome for much of training, so intermediate search values are mixed in.
  td_steps: 40
  td_lambda: 0.95
  bootstrap: search
  discount: 0.99

replay:
  # A position takes 21 kB, nearly all of it for the policy over 4864 actions.
  capacity: 60_000
  min_size: 5_000
  samples_per_insert: 4.0

learner:
  num_steps: 7_000
  # Step time is dominated by the policies: 4864 numbers per position and unroll step.
  batch_size: 128
  num_unroll_steps: 2
  learning_rate: 3e-3
  warmup_steps: 100
  average_decay: 0.99
  value_loss_weight: 1.0

runtime:
  overlap: true

evaluation:
  interval: 2_000
  opponents: [random, "rollout:10"]
  games: 100
  num_simulations: 32
