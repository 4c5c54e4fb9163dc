# @package _global_
# Other sizes: env.parameters.board_size=11.
# Rectangles: env.parameters.num_rows=5 env.parameters.num_cols=7, which override board_size.
defaults:
  - open_spiel
  - _self_
  - override /network: resnet_small

env:
  game: hex
  parameters:
    board_size: 5
