# @package _global_
# POPGym's RepeatPreviousEasy, a test of memory: name the suit of an earlier card.
# Needs the extra `popgym`.
defaults:
  - override /env: gym
  - override /network: mlp_memory

env:
  id: popgym:popgym-RepeatPreviousEasy-v0
  name: RepeatPreviousEasy
  num_stacked_frames: 8
  action_repeat: 1
  stochastic: false
  # Each answer earns +1/48 or -1/48.
  reward_scale: 48.0

network:
  value_support_max: 2.0
  value_support_size: 21
  reward_support_max: 2.0
  reward_support_size: 21
  support_transform: false

search:
  num_simulations: 4
  min_value_range: 0.2

selfplay:
  num_games: 32
  segment_length: 16

# An answer does not affect later cards, so a short horizon is enough.
targets:
  discount: 0.3
  td_steps: 1
  bootstrap: search

replay:
  min_size: 500

learner:
  num_steps: 500
  warmup_steps: 20
  batch_size: 128
  num_unroll_steps: 1

runtime:
  overlap: false

evaluation:
  interval: 500
  games: 100
  noise: 0.0
