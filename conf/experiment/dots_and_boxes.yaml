# @package _global_
# @algorithm auto
# Dots and boxes with four boxes, small enough to compare with exact play.
# It states only the game and its opponents; the rest is derived as it is for env=open_spiel.
defaults:
  - override /env: dots_and_boxes

evaluation:
  opponents: [random, perfect]
  games: 200
  max_opening_moves: 6
  exhaustive: true
