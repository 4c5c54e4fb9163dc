# @package _global_
# Other sizes: env.parameters.size=15. Other line lengths: env.parameters.connect=4.
# OpenSpiel's flat tensor is reshaped to a board.
defaults:
  - open_spiel
  - _self_
  - override /network: resnet_small

env:
  game: gomoku
  frame_shape: [3, "${env.parameters.size}", "${env.parameters.size}"]
  parameters:
    size: 15
    connect: 5
