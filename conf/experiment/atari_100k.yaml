# @package _global_
# Atari 100k (100,000 steps, 400,000 frames) for one GPU. Uses the settings that EfficientZero V1
# and V2 share, and V2's search and value target where they differ.
# experiment=atari_100k env.game=breakout
defaults:
  - override /env: atari
  - override /network: efficientzero
  - override /search: gumbel
  - override /replay: prioritized
  - override /targets: td
  - override /reanalyze: sampled
  - override /evaluation: episodes

env:
  game: pong
  screen_size: 96
  grayscale: false
  episodic_life: true

network:
  projection_size: 1024

search:
  num_simulations: 16
  # Root values are value targets here, and the mean over visits would be too low.
  root_value: policy

selfplay:
  num_games: 4
  weights_interval: 100

targets:
  # 0.997 per frame.
  discount: 0.988
  td_steps: 5
  bootstrap: target_network
  # n-step returns for the newest positions, and for all early in the run; otherwise fresh search
  # values.
  search_value_start: 30_000
  search_value_age: 5_000

replay:
  # Holds all 100,000 positions of the run, plus the context of their segments.
  capacity: 120_000
  min_size: 2_000
  # Followed by 20,000 more learner steps.
  max_env_steps: 100_000
  # One learner step per environment step.
  samples_per_insert: 256.0
  priority_exponent: 0.6
  importance_exponent: 0.4
  final_importance_exponent: 1.0

learner:
  num_steps: 120_000
  batch_size: 256
  learning_rate: 1e-3
  warmup_steps: 1_000
  average_decay: 0.99
  target_network_interval: 200
  consistency_loss_weight: 2.0
  max_shift: 4
  intensity_noise: 0.05
  bfloat16: null

reanalyze:
  # One search covers a batch and its unroll steps.
  batch_size: 1_536

evaluation:
  interval: 10_000
  games: 32
