# @package _global_
# Swing a pole up with a torque between -2 and 2. A step costs 0 to 16.3, and an episode that ends
# upright about 150. With these settings, values range from 0 to -11.
defaults:
  - gym
  - _self_

env:
  action_repeat: 1
  id: Pendulum-v1
  normalize_observations: false
  reward_scale: 0.02

network:
  value_support_max: 11.0
  value_support_size: 89
  reward_support_max: 0.5
  reward_support_size: 17
  support_transform: false

learner:
  # Only a pole that hangs for the whole horizon has a value beyond the support.
  allow_clamping: true

evaluation:
  noise: 0.0
