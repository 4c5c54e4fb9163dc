# @package _global_
# @algorithm auto
# Mancala, in which a player whose last seed lands in their store moves again.
# The settings that it does not state are derived, as they are for env=open_spiel.
defaults:
  - override /env: mancala

targets:
  # A segment is stored with this many further moves.
  td_steps: 64
  bootstrap: search

evaluation:
  opponents: [random, "rollout:100"]
  games: 100
