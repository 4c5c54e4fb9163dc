# @package _global_
# @algorithm auto
# Hex on 5x5; env.parameters.board_size sets other sizes.
# It states only the game and its opponents; the rest is derived as it is for env=open_spiel.
defaults:
  - override /env: hex

evaluation:
  opponents: [random, "rollout:1000"]
  games: 50
