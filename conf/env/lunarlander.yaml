# @package _global_
# Needs the extra `box2d`. Rewards of up to 100 are divided by 100, so returns of -400 to 320 become
# -4 to 3.2.
defaults:
  - gym
  - _self_

env:
  action_repeat: 1
  id: LunarLander-v3
  normalize_observations: false
  reward_scale: 0.01

network:
  value_support_max: 8.0
  value_support_size: 65
  reward_support_max: 2.0
  reward_support_size: 33
  support_transform: false

evaluation:
  noise: 0.0
