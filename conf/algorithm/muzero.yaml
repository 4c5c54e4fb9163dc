# @package _global_
# MuZero with a model of what a move changes. Two-player games choose it, and add a network and the
# settings in blocks/ that suit the game. See docs/games.md.
search:
  num_simulations: 8
  # With fixed bounds, the small value differences of a few simulations hardly sharpen the policy.
  normalization: siblings
  min_value_range: 0.01
  root_value: policy
  bfloat16: null

selfplay:
  num_games: 256
  weights_interval: 10

targets:
  discount: 1.0
  bootstrap: search
  td_steps: 64
  td_lambda: 0.8

replay:
  capacity: 60_000
  samples_per_insert: 2.0

learner:
  num_steps: 20_000
  batch_size: 256
  num_unroll_steps: 1
  learning_rate: 3e-3
  warmup_steps: 50
  average_decay: 0.98
  value_loss_weight: 1.0
  reward_loss_weight: 1.0
  weight_decay: 1e-4

runtime:
  overlap: true

evaluation:
  interval: 5_000
  num_simulations: 64
