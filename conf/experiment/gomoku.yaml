# @package _global_
# @algorithm auto
# Five in a row on 7x7; env.parameters.size sets other sizes.
# It states only the game and its opponents; the rest is derived as it is for env=open_spiel.
defaults:
  - override /env: gomoku

env:
  parameters:
    size: 7

evaluation:
  opponents: [random, "rollout:100"]
  games: 50
