# @package _global_
# Backgammon with its own rules in the search, and a network that values the true afterstates.
defaults:
  - "backgammon"
  - _self_
  - override /network: mlp_plain

env:
  afterstates: true

network:
  num_chance_codes: 0

search:
  dynamics: rules
