# @package _global_
# Go on 7x7 with its own rules in the search, as in AlphaZero. About an hour on two cores.
defaults:
  - go_7x7
  - override /network: resnet_spatial_rules
  - _self_

search:
  dynamics: rules
  num_simulations: 8

replay:
  samples_per_insert: 2.5

learner:
  num_steps: 72_000
  learning_rate: 3e-3

evaluation:
  interval: 20_000
