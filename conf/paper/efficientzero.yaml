# @package _global_
# EfficientZero (Ye et al., 2021), with the settings of its authors' code for Atari 100k.
defaults:
  - muzero
  - override /network: efficientzero_100k
  - _self_

network:
  projection_size: 1024

search:
  root_dirichlet_alpha: 0.3

reanalyze:
  fresh_fraction: 0.99
  positions: sampled
  prefetch: 2
  root_noise: true

targets:
  # 0.997 per frame.
  discount: 0.988054
  td_steps: 5
  td_step_age: 30_000
  bootstrap: target_network

replay:
  max_env_steps: 100_000
  priority_exponent: 0.6
  importance_exponent: 0.4
  final_importance_exponent: 1.0

learner:
  optimizer: sgd
  learning_rate: 0.2
  schedule: step
  # The root counts as much as each of the 5 unrolled steps, which this learning rate assumes.
  root_loss_weight: 0.2
  value_loss_weight: 0.25
  consistency_loss_weight: 2.0
