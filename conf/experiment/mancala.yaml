# @package _global_
# Mancala, in which a player whose last seed lands in their store moves again.
# It states only the game and its opponents; the rest is derived as it is for env=open_spiel.
defaults:
  - override /env: mancala

evaluation:
  opponents: [random, "rollout:100"]
  games: 100
