# @package _global_
# 2048 with its own rules in the search, and a network that values the true afterstates.
defaults:
  - "2048"
  - _self_
  - override /network: mlp_large

env:
  afterstates: true

network:
  transition: latent

search:
  dynamics: rules
