# @package _global_
# HalfCheetah (extra `mujoco`): six motors. Five to ten minutes on two cores.
defaults:
  - pendulum
  - override /env: half_cheetah
  - override /network: mlp_smooth_deep
  - _self_

env:
  reward_scale: 0.1
  # A cheetah that falls over cannot get up, so in long episodes it learns to run on its back.
  max_episode_steps: 200
  staggered: true

network:
  # Fine bins for the first steps, and enough range for a gallop.
  support_transform: true
  value_support_max: 7.0
  reward_support_max: 0.75
  projection_size: 64
  # With six action dimensions, the entropy would otherwise collapse before the agent can run.
  entropy_bonus: 0.5

selfplay:
  segment_length: 25

replay:
  # A search improves only slightly on its prior, so old searches teach an old policy.
  capacity: 20_000
  min_size: 5_000

learner:
  num_steps: 12_000
  target_network_interval: 25
  policy_loss_weight: 0.25
  consistency_loss_weight: 2.0

evaluation:
  interval: 2_000
  games: 5
  max_episode_steps: 1_000
