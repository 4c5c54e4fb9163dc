# @package _global_
# Boxing from pixels on two CPU cores (extra `atari`), without reanalyze: many frames, and few,
# cheap learner steps. Games with rare rewards need targets.td_steps=20.
defaults:
  - override /env: atari
  - override /network: mlp_pictures
  - override /search: gumbel
  - override /replay: prioritized
  - override /targets: td
  - override /evaluation: episodes

env:
  game: boxing
  screen_size: 64
  # Boxing has no lives. In games that do, losing one costs little score and would be learned late.
  episodic_life: true
  # Very long games would evict their own starts from the buffer.
  max_episode_steps: 2_000
  # The buffer holds a third of such a game. If all games were in the same third, the agent would
  # forget the other two.
  staggered: true

network:
  support_transform: false
  value_support_max: 4.0
  value_support_size: 41
  reward_support_max: 1.0
  reward_support_size: 3

search:
  num_simulations: 16
  min_value_range: 0.2

selfplay:
  num_games: 64
  segment_length: 50

targets:
  discount: 0.98
  # Longer returns mostly reflect the opponent's moves.
  td_steps: 5

replay:
  # The policy improves once per turnover of the buffer, so a large buffer slows it down.
  capacity: 40_000
  samples_per_insert: 2.0

learner:
  # The supports are narrow on purpose, and the recipe was tuned with them.
  allow_clamping: true
  num_steps: 15_000
  batch_size: 128
  learning_rate: 3e-3
  # The buffer holds the last half minute. With a very small learning rate the learner cannot track
  # it and plays worse.
  final_learning_rate_fraction: 0.1
  warmup_steps: 200
  average_decay: 0.99
  value_loss_weight: 1.0
  # At weight 1 the value loss dominates, and weight decay erases what the reward head learns from
  # rare rewards.
  reward_loss_weight: 5.0
  weight_decay: 0.0

runtime:
  overlap: true
  # Checkpoints include the buffer's frames.
  checkpoint_interval: 5_000

evaluation:
  interval: 10_000
  games: 10
  # Without it, an agent may lose every point in the same way.
  noise: null
  max_episode_steps: 27_000
