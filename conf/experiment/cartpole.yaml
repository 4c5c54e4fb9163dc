# @package _global_
# CartPole on a laptop CPU.
defaults:
  - override /env: cartpole
  - override /network: mlp
  - override /search: gumbel
  - override /replay: uniform
  - override /targets: td
  - override /evaluation: episodes

search:
  num_simulations: 16
  # About the value of one step upright.
  min_value_range: 0.02

selfplay:
  num_games: 32

targets:
  discount: 0.99
  td_steps: 20
  bootstrap: target_network

replay:
  # Nothing is evicted: once the buffer holds no failures, a perfect agent forgets how to avoid
  # them.
  capacity: 500_000
  min_size: 1_000
  samples_per_insert: 8.0

learner:
  num_steps: 4_000
  batch_size: 256
  num_unroll_steps: 5
  learning_rate: 4e-3
  average_decay: 0.995
  value_loss_weight: 1.0

runtime:
  overlap: true

evaluation:
  interval: 500
  games: 20
