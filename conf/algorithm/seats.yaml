# @package _global_
# Regularized self-play for games with hidden information, simultaneous moves, rewards that are not
# zero-sum, or more than two players. A game that needs it chooses it. See docs/games.md.
defaults:
  - _self_
  - override /network: mlp

env:
  seats: true

network:
  hidden_sizes: [128, 128]

search:
  device: cpu

selfplay:
  num_games: 1_024
  segment_length: 6

targets:
  td_steps: 10
  td_lambda: 0.8
  bootstrap: search

replay:
  # The advantages must be those of the current policy, so only recent moves are kept.
  capacity: 12_000
  min_size: 2_048
  samples_per_insert: 1.0

learner:
  num_steps: 10_000
  batch_size: 1_024
  num_unroll_steps: 1
  learning_rate: 3e-3
  final_learning_rate_fraction: 0.01
  weight_decay: 0.0
  value_loss_weight: 1.0
  average_decay: 0.0

runtime:
  overlap: false
  log_interval: 200
  checkpoint_interval: 5_000

evaluation:
  interval: 2_500
  games: 200
  opponents: [random]
