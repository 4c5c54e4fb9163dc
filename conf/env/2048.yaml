# @package _global_
# 2048. OpenSpiel ends the game at max_tile, which a game reaches at about 210,000 points. The value
# support adapts to that bound, h(212992) = 674, and coarser atoms are enough.
defaults:
  - open_spiel
  - _self_
  - override /targets: td
  - override /evaluation: episodes

env:
  game: "2048"
  encoding: features
  parameters: { max_tile: 16384 }

network:
  transition: codes
  value_support_size: 257
  # One move earns up to h(24576) = 180: the largest tile and other merges.
  reward_support_max: 181.0
  reward_support_size: 181
