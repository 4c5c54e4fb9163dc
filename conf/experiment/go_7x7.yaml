# @package _global_
# Go on 7x7 with a learned model that predicts frames; see docs/methods.md. With komi 9,
# perfect play is believed to end in a draw. About an hour on two cores.
defaults:
  - override /env: go
  - override /network: resnet_regions
  - override /search: gumbel
  - override /replay: uniform
  - override /targets: outcome
  - override /evaluation: board

env:
  encoding: features
  num_stacked_frames: 1  # the planes show a ko
  parameters:
    board_size: 7
    komi: 9.0

search:
  num_simulations: 6
  # With fixed bounds, the small value differences of a few simulations hardly sharpen the policy.
  normalization: siblings
  value_scale: 0.1
  root_value: policy
  bfloat16: null

selfplay:
  num_games: 128
  opening_fraction: 0.6
  max_opening_moves: 16
  weights_interval: 10

targets:
  td_steps: 98
  td_lambda: 0.95
  bootstrap: search

replay:
  capacity: 60_000
  min_size: 4_000
  samples_per_insert: 1.5

learner:
  num_steps: 30_000
  batch_size: 128
  num_unroll_steps: 1
  # The transition learns slowly at 3e-3.
  learning_rate: 8e-3
  warmup_steps: 50
  average_decay: 0.99
  value_loss_weight: 1.0
  bfloat16: null

runtime:
  overlap: true

evaluation:
  interval: 10_000
  opponents: [random, "rollout:100"]
  games: 50
  num_simulations: 64
