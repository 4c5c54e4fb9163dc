# @package _global_
# The DeepMind Control Suite (extra `dmcontrol`), e.g. env.id=shimmy:dm_control/walker-walk-v0.
# Each step earns 0 to 1, and an episode has 1,000 steps.
defaults:
  - gym
  - _self_

env:
  id: shimmy:dm_control/cartpole-swingup-v0
  normalize_observations: false
  action_repeat: 1
  reward_scale: 0.02

network:
  value_support_max: 5.0
  value_support_size: 81
  reward_support_max: 0.5
  reward_support_size: 33
  support_transform: false
