# @package _global_
# atari_100k for one CPU core. It keeps the budget, reanalyze of every batch, the mixed value target,
# the consistency loss and the priorities.
defaults:
  - atari_100k
  - override /network: mlp_glimpse
  - _self_

env:
  screen_size: 64
  grayscale: true
  num_stacked_frames: 2

network:
  projection_size: 64
  support_transform: false
  value_support_max: 8.0
  value_support_size: 41
  reward_support_max: 1.0
  reward_support_size: 3

search:
  num_simulations: 6
  max_num_considered_actions: 6
  max_depth: ${learner.num_unroll_steps}
  normalization: siblings
  min_value_range: 0.05
  value_scale: 0.2

selfplay:
  num_games: 16
  segment_length: 50
  weights_interval: 20

targets:
  discount: 0.98
  search_value_start: 3_000
  search_value_age: 50_000

replay:
  capacity: 140_000
  samples_per_insert: 5.0

learner:
  # The supports are narrow on purpose, and the recipe was tuned with them.
  allow_clamping: true
  num_steps: 4_500
  batch_size: 128
  num_unroll_steps: 2
  optimizer: adamw
  learning_rate: 1.5e-3
  weight_decay: 0.1
  schedule: cosine
  final_learning_rate_fraction: 0.15
  warmup_steps: 100
  # With so few steps, values must propagate quickly and dominate the representation.
  average_decay: 0.95
  target_network_interval: 10
  value_loss: squared_error
  value_loss_weight: 3.0
  reward_loss_weight: 3.0
  policy_loss_weight: 0.1
  consistency_loss_weight: 0.2
  # Augmented images would no longer match the background that the encoder subtracts.
  max_shift: 0
  intensity_noise: 0.0

reanalyze:
  batch_size: 512

runtime:
  overlap: false
  checkpoint_interval: 1_500

evaluation:
  games: 10
  noise: null
