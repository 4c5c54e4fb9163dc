# @package _global_
# @algorithm auto
# Othello with a learned model. About 100 CPU minutes.
# It states only the game, the length and the opponents; the rest is derived as for env=open_spiel.
defaults:
  - override /env: othello

learner:
  num_steps: 20_000

evaluation:
  interval: 5_000
  opponents: [random, "rollout:100"]
  games: 50
