# @package _global_
# LunarLander with continuous throttles. Needs the extra `box2d`.
defaults:
  - lunarlander
  - _self_

env:
  name: LunarLanderContinuous-v3
  kwargs: { continuous: true }
