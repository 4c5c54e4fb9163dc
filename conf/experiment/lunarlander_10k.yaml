# @package _global_
# LunarLander from 10,000 decisions (extra `box2d`). A few minutes on one core.
defaults:
  - override /env: lunarlander
  - override /data_efficient: vector

env:
  action_repeat: 4
  stochastic: false

network:
  value_support_max: 3.0
  value_support_size: 101
  reward_support_max: 1.25
  reward_support_size: 101

search:
  min_value_range: 0.01

targets:
  discount: 0.97

replay:
  capacity: 16_000
  max_env_steps: 10_000
  samples_per_insert: 64.0

learner:
  # The supports are narrow on purpose, and the recipe was tuned with them.
  allow_clamping: true
  num_steps: 6_000

evaluation:
  interval: 1_000
  games: 40
