# @package _global_
# The DeepMind Control Suite from 100,000 simulator steps (extra `dmcontrol`), on one core:
# experiment=dm_control_100k env.id=shimmy:dm_control/walker-walk-v0
defaults:
  - override /env: dm_control
  - override /data_efficient: continuous

env:
  action_repeat: 4
  # The suite's 1,000 simulator steps.
  max_episode_steps: 250
  # A decision pays at most 0.1, and a value is at most 3.3.
  reward_scale: 0.025
  stochastic: false

network:
  value_support_max: 3.5
  value_support_size: 101
  reward_support_max: 0.11
  reward_support_size: 51

targets:
  discount: 0.97

replay:
  capacity: 40_000
  max_env_steps: 25_000
  samples_per_insert: 56.0

learner:
  num_steps: 12_000

evaluation:
  interval: 3_000
