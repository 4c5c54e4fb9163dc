# @package _global_
# A double is played as two moves in a row, so the network predicts who moves next.
defaults:
  - open_spiel
  - _self_

env:
  game: backgammon
  encoding: mover_view

network:
  transition: codes
