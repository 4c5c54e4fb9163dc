# @package _global_
# An ensemble of action values that learns from real and imagined transitions, for one player.
# env=gym chooses it, and a budget of steps adjusts the replay ratio. See docs/action_values.md.
defaults:
  - _self_
  - override /network: mlp

env:
  # Held random actions explore what an action repeat would, and action values average over chance.
  action_repeat: 1
  stochastic: false

network:
  action_values: true
  hidden_sizes: [128, 128]
  norm: none

search:
  num_simulations: 4
  max_num_considered_actions: 4
  # Actions differ far less in value than states do.
  normalization: siblings
  min_value_range: 1e-6
  value_scale: 1.0
  evaluates_mode: true
  # Each simulation on a GPU would cost a round trip.
  device: cpu

selfplay:
  num_games: 32
  held_action_rate: 0.1
  segment_length: 16
  weights_interval: 8

targets:
  td_steps: 3
  bootstrap: search

replay:
  capacity: 1_000_000
  min_size: 1_000
  samples_per_insert: 64.0

learner:
  num_steps: 20_000
  # On a CPU, a step with half as many samples is only a sixth faster.
  batch_size: 256
  num_unroll_steps: ${targets.td_steps}
  optimizer: adamw
  learning_rate: 2e-3
  final_learning_rate_fraction: 0.1
  weight_decay: 0.01
  max_gradient_norm: 10.0
  value_loss_weight: 1.0
  reward_loss_weight: 0.2
  # The target network is the average.
  average_decay: 0.98
  target_network_interval: 4

runtime:
  # The learner takes most of the time.
  overlap: false

evaluation:
  interval: 5_000
  games: 10
  noise: 0.0
