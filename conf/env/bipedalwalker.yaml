# @package _global_
# Needs the extra `box2d`. Walking to the end earns 300, and a fall costs 100.
defaults:
  - gym
  - _self_

env:
  action_repeat: 1
  id: BipedalWalker-v3
  normalize_observations: false
  reward_scale: 0.01

network:
  value_support_max: 4.0
  value_support_size: 65
  reward_support_max: 1.5
  reward_support_size: 33
  support_transform: false

evaluation:
  noise: 0.0
