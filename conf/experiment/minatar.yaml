# @package _global_
# MinAtar from 500,000 steps (extra `minatar`), on one core:
# experiment=minatar env.id=MinAtar/Seaquest-v1
defaults:
  - override /env: minatar
  - override /data_efficient: image

env:
  reward_scale: 1.0
  stochastic: false

network:
  support_transform: true
  value_support_max: 6.0
  value_support_size: 81
  reward_support_max: 2.5
  reward_support_size: 21

search:
  min_value_range: 0.05

selfplay:
  num_games: 32

targets:
  discount: 0.98

replay:
  capacity: 620_000
  min_size: 3_000
  max_env_steps: 500_000
  samples_per_insert: 3.5

learner:
  num_steps: 14_000

runtime:
  checkpoint_interval: 3_500

evaluation:
  interval: 3_500
  games: 30
  max_episode_steps: 2_500
