# @package _global_
# Atari 100k (100,000 steps, 400,000 frames) for one GPU. It has never been trained to the end.
# Uses the settings that EfficientZero V1 and V2 share. Where they differ, it uses V2's search,
# value target and constant learning rate, and V1's priorities and loss weights.
# docs/models.md lists the other differences.
# experiment=atari_100k env.game=breakout
defaults:
  - override /env: atari
  - override /network: efficientzero_100k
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
  # Keeps a stuck game from filling the buffer. Counted per life here, per game in EfficientZero.
  max_episode_steps: 3_000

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
  discount: 0.988054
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
  optimizer: sgd
  learning_rate: 0.2
  schedule: constant
  # The root counts as much as each of the 5 unrolled steps, which this learning rate assumes.
  root_loss_weight: 0.2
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

runtime:
  # Self-play, reanalyze and evaluation run in other processes, so that the learner does not wait.
  overlap: true
  # A checkpoint copies the replay buffer, up to 3.3 GB.
  checkpoint_interval: 10_000

evaluation:
  interval: 10_000
  games: 32
  # Without noise, an agent can repeat one useless move for a whole game.
  noise: null
  # Whole games of 108,000 frames.
  max_episode_steps: 27_000
