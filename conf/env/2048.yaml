# @package _global_
# 2048. The game ends when max_tile is reached. The return is the sum of all merged tiles, up to ten
# times max_tile: h(20480) = 162.6. The value support adapts to that automatically, and coarser
# atoms are enough.
defaults:
  - open_spiel
  - _self_
  - override /targets: td
  - override /evaluation: episodes

env:
  game: "2048"
  encoding: features
  parameters: { max_tile: 2048 }

network:
  num_chance_codes: 32
  value_support_size: 129
  # One move earns up to h(3865) = 65: the largest tile and many other merges.
  reward_support_max: 65.0
  reward_support_size: 131
