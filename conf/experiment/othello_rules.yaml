# @package _global_
# Othello with its own rules in the search, as in AlphaZero. About an hour on two cores.
defaults:
  - othello_frames
  - override /network: resnet_spatial_rules
  - _self_

search:
  dynamics: rules
  num_simulations: 8

replay:
  samples_per_insert: 2.5

learner:
  num_steps: 60_000

evaluation:
  interval: 20_000
