# @package _global_
# Kalah with six pits of four seeds. A player whose last seed lands in their store moves again.
defaults:
  - open_spiel
  - _self_
  - override /network: mlp_wide

env:
  game: mancala
