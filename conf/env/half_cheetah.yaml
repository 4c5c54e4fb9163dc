# @package _global_
# Needs the extra `mujoco`. Each step earns the speed (up to about 10) minus a control cost.
defaults:
  - gym
  - _self_

env:
  action_repeat: 1
  id: HalfCheetah-v5
  normalize_observations: false
  reward_scale: 0.01

network:
  value_support_max: 12.0
  value_support_size: 97
  reward_support_max: 0.5
  reward_support_size: 33
  support_transform: false

evaluation:
  noise: 0.0
