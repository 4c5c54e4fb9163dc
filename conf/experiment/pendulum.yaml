# @package _global_
# Pendulum: one continuous action, on a laptop's CPU.
defaults:
  - override /env: pendulum
  - override /network: mlp_smooth

network:
  entropy_bonus: 0.05

search:
  num_simulations: 20
  max_num_considered_actions: 16
  # Actions differ by far less than positions do, so they are compared with each other alone.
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
  # The whole run: once the first, clumsy games are gone, the agent gets worse.
  capacity: 500_000
  min_size: 2_000
  samples_per_insert: 8.0

learner:
  num_steps: 4_000
  batch_size: 256
  # Searches look one or two steps ahead, and that is what the dynamics learn.
  num_unroll_steps: 2
  # At a constant rate the newest weights now and then lose what was learned.
  schedule: cosine
  average_decay: 0.99
  value_loss_weight: 1.0
  reward_loss_weight: 1.0

evaluation:
  interval: 1_000
  games: 20
