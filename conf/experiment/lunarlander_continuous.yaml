# @package _global_
# LunarLander with continuous throttles (extra `box2d`). A few minutes on two cores.
defaults:
  - pendulum
  - override /env: lunarlander_continuous
  - override /network: mlp_smooth_wide
  - _self_

env:
  # See `lunarlander`.
  action_repeat: 4

targets:
  discount: 0.97
  td_steps: 10

replay:
  min_size: 5_000

learner:
  num_steps: 5_000

evaluation:
  interval: 1_000
