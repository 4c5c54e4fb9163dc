# @package _global_
# Atari from pixels in 500,000 steps on a CPU (extra `atari`). env.game selects another game.
defaults:
  - override /env: atari
  - override /data_efficient: image
  - override /network: mlp_motion
  - override /search: gumbel
  - override /targets: td
  - override /evaluation: episodes

env:
  game: pong
  screen_size: 64
  # Two frames show velocities, and the first convolution costs half as much as with four.
  num_stacked_frames: 2
  # Pong has no lives. In games that do, losing one costs little score and would be learned late.
  episodic_life: true
  # Keeps a stuck game from filling the buffer.
  max_episode_steps: 5_000

network:
  support_transform: false
  value_support_max: 8.0
  value_support_size: 41
  reward_support_max: 1.0
  reward_support_size: 3

search:
  min_value_range: 0.05

selfplay:
  num_games: 16

targets:
  discount: 0.98
  td_steps: 3

replay:
  capacity: 150_000
  min_size: 5_000
  samples_per_insert: 3.2
  priority_exponent: 0.5

learner:
  num_steps: 12_300
  # With a higher rate or a shorter average, noise in the weights hides the small differences
  # between actions, and the agent returns the ball without learning to win the point.
  learning_rate: 1e-3
  final_learning_rate_fraction: 0.15
  average_decay: 0.98

runtime:
  # Checkpoints include the buffer's frames.
  checkpoint_interval: 4_100

evaluation:
  interval: 4_100
  games: 10
  # Without it, an agent may lose every point in the same way.
  noise: null
  max_episode_steps: 27_000
