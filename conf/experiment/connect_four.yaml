# @package _global_
# @algorithm auto
# Nearly perfect Connect Four. About 80 CPU minutes.
# It states only the game, the length and the opponent; the rest is derived as for env=open_spiel.
defaults:
  - override /env: connect_four

learner:
  num_steps: 24_000

evaluation:
  interval: 6_000
  opponents: ["rollout:1000"]
  games: 50
