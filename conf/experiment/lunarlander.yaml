# @package _global_
# LunarLander (extra `box2d`). A few minutes on two cores.
defaults:
  - override /env: lunarlander
  - override /network: mlp_wide
  - override /search: gumbel
  - override /replay: uniform
  - override /targets: td
  - override /evaluation: episodes

env:
  # The +100 for landing comes only after the engines have been off for a while. Occasional random
  # single moves would prevent the agent from ever seeing it.
  action_repeat: 4

search:
  num_simulations: 25
  min_value_range: 0.01

selfplay:
  num_games: 32

targets:
  discount: 0.97
  td_steps: 10
  bootstrap: target_network

replay:
  capacity: 500_000
  min_size: 10_000
  samples_per_insert: 8.0

learner:
  num_steps: 6_000
  batch_size: 256
  num_unroll_steps: 5
  learning_rate: 2e-3
  average_decay: 0.99
  value_loss_weight: 1.0
  reward_loss_weight: 1.0
  weight_decay: 1e-4

evaluation:
  interval: 750
  games: 20
