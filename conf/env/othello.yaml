# @package _global_
# OpenSpiel supports othello on 8x8 only.
defaults:
  - open_spiel
  - _self_
  - override /network: resnet_small

env:
  game: othello
