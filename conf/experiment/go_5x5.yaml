# @package _global_
# @algorithm auto
# Go on 5x5, scored by area.
# It states only the game and its opponents; the rest is derived as it is for env=open_spiel.
defaults:
  - override /env: go

env:
  num_stacked_frames: 1  # more would select the latent model; the run adds the last move itself
  parameters:
    board_size: 5

evaluation:
  opponents: [random, "rollout:100"]
  games: 100
