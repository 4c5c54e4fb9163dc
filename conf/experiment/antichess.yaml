# @package _global_
# @algorithm auto
# Antichess, in which a player wins by losing all pieces.
# The settings that it does not state are derived, as they are for env=open_spiel.
defaults:
  - override /env: open_spiel

env:
  game: antichess

targets:
  # A segment is stored with this many further moves.
  td_steps: 64
  bootstrap: search
