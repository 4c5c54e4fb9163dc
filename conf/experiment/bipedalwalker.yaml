# @package _global_
# BipedalWalker (extra `box2d`): four motors, and a gait to discover.
# 17 minutes on two cores shared with another run.
defaults:
  - lunarlander_continuous
  - override /env: bipedalwalker
  - _self_

env:
  action_repeat: 3

targets:
  discount: 0.98

learner:
  num_steps: 15_000

evaluation:
  interval: 2_500
