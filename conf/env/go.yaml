# @package _global_
# Other sizes: env.parameters.board_size=19.
# Two frames are stacked, because one does not show which recapture the ko rule forbids.
defaults:
  - open_spiel
  - _self_
  - override /network: resnet_small

env:
  game: go
  name: go_${env.parameters.board_size}x${env.parameters.board_size}
  num_stacked_frames: 2
  parameters:
    board_size: 9
    komi: 7.5
