# @package _global_
# Pendulum: one continuous action, on a laptop CPU.
defaults:
  - override /env: pendulum
  - override /network: mlp_smooth

network:
  entropy_bonus: 0.05

search:
  num_simulations: 20
  max_num_considered_actions: 16
  # Actions differ far less in value than states do, so they are compared only with each other.
  normalization: siblings
  min_value_range: 0.01
  value_scale: 0.5
  wide_sample_share: 0.5

selfplay:
  num_games: 32

targets:
  discount: 0.98
  td_steps: 5
  bootstrap: target_network

replay:
  # Holds the whole run: the agent gets worse once its first, poor episodes are evicted.
  capacity: 500_000
  min_size: 2_000
  samples_per_insert: 8.0

learner:
  num_steps: 4_000
  batch_size: 256
  # The search looks one or two steps ahead, so the dynamics are trained for that depth.
  num_unroll_steps: 2
  # With a constant learning rate, the newest weights occasionally lose what was learned.
  schedule: cosine
  average_decay: 0.99
  value_loss_weight: 1.0
  reward_loss_weight: 1.0

evaluation:
  interval: 1_000
  games: 20
