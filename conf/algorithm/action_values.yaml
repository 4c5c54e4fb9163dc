# @package _global_
# An ensemble of action values that learns from real and imagined transitions, for one player.
# env=gym and env=atari choose it, and adapt it to the observations and the budget. See
# docs/one_player.md.
defaults:
  - _self_
  - override /network: mlp

network:
  action_values: true
  hidden_sizes: [128, 128]

search:
  num_simulations: 4
  max_num_considered_actions: 4
  # Actions differ far less in value than states do.
  normalization: siblings
  min_value_range: 1e-6
  value_scale: 1.0
  evaluates_mode: true
  wide_sample_share: 0.0
  # Each simulation on a GPU would cost a round trip, which only a large image encoder is worth.
  device: cpu

selfplay:
  num_games: 32
  # The better of two sampled actions. The best of more would explore too little.
  num_simulations: 2
  max_depth: 1
  held_action_rate: 0.03
  segment_length: 16
  weights_interval: 8

targets:
  td_steps: 3
  bootstrap: search

replay:
  capacity: 1_000_000
  min_size: 1_000
  samples_per_insert: 12.0

learner:
  num_steps: 20_000
  batch_size: 128
  num_unroll_steps: ${targets.td_steps}
  optimizer: adamw
  learning_rate: 2e-3
  # Under noisy rewards, the last updates decide between actions of almost equal value.
  final_learning_rate_fraction: 0.01
  weight_decay: 0.1
  max_gradient_norm: 10.0
  value_loss_weight: 1.0
  reward_loss_weight: 0.2
  novelty_bonus: 0.5
  # The target network is the average. Values propagate by one return in the time that it lags, and
  # with LayerNorm a short lag is stable.
  average_decay: 0.8
  target_network_interval: 4

runtime:
  # The learner takes most of the time.
  overlap: false
  checkpoint_interval: 5_000

evaluation:
  interval: 5_000
  games: 10
  noise: 0.0
