# @package _global_
# Backgammon with its own rules in the search, and a network that values the true afterstates.
defaults:
  - "backgammon"
  - _self_
  - override /network: mlp_plain

env:
  afterstates: true

network:
  transition: latent

search:
  dynamics: rules

selfplay:
  num_games: 128

targets:
  # The dice make long returns noisy.
  td_steps: 12
  td_lambda: 0.7
  # Until the values are informative, short returns spread the outcomes too slowly.
  td_lambda_warmup: 500_000

replay:
  capacity: 20_000
  min_size: 2_000
  samples_per_insert: 3.0

learner:
  num_steps: 50_000
  batch_size: 256
