# @package _global_
# Reward 1 per step, at most 500 steps.
defaults:
  - gym
  - _self_

env:
  action_repeat: 1
  id: CartPole-v1
  normalize_observations: false
  return_bounds: [0.0, 500.0]

evaluation:
  noise: 0.0
