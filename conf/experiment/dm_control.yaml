# @package _global_
# Cartpole swing-up from the DeepMind Control Suite (extra `dmcontrol`). Minutes on two cores.
defaults:
  - pendulum
  - override /env: dm_control
  - override /network: mlp_smooth_deep
  - _self_

env:
  # A step of this task lasts 0.01 s. Tasks with longer steps need fewer repeats.
  action_repeat: 8
  # The suite's limit of 1,000 steps, which `staggered` needs and its environments do not declare.
  max_episode_steps: 125
  staggered: true

network:
  projection_size: 64
  entropy_bonus: 0.3

selfplay:
  num_games: 16
  segment_length: 25

targets:
  discount: 0.95
  td_steps: 3

replay:
  # See `half_cheetah`.
  capacity: 10_000
  min_size: 1_000
  samples_per_insert: 32.0

learner:
  num_steps: 6_000
  target_network_interval: 25
  policy_loss_weight: 0.1
  consistency_loss_weight: 2.0

evaluation:
  # Whole episodes with any `env.action_repeat`.
  max_episode_steps: 1_000
