# @package _global_
# Connect Four with the latent model. One to two hours on two cores. Its search takes most of that
# time, so it also suits a fleet of self-play workers.
defaults:
  - override /env: connect_four
  - override /network: resnet_deep
  - override /search: gumbel
  - override /replay: uniform
  - override /targets: outcome
  - override /evaluation: board

search:
  num_simulations: 48
  normalization: bounds
  value_scale: 0.2
  bfloat16: null

selfplay:
  num_games: 256
  # Cover late positions too: most of those an opponent can reach never occur in good play.
  opening_fraction: 0.3
  max_opening_moves: 28
  # Also explore moves off the main lines, which the policy would never play; some of them win.
  fork_fraction: 0.4
  max_fork_moves: 16

targets:
  td_steps: 42
  # Outcomes are noisy while both sides blunder, so intermediate search values are mixed in.
  td_lambda: 0.97
  bootstrap: search
  # An early win is worth more than a late one, so the agent finishes won games.
  discount: 0.99

replay:
  capacity: 600_000
  min_size: 20_000
  samples_per_insert: 2.0

learner:
  num_steps: 60_000
  batch_size: 256
  num_unroll_steps: 4
  learning_rate: 2e-3
  warmup_steps: 300
  average_decay: 0.998
  value_loss_weight: 1.0
  bfloat16: null

runtime:
  overlap: true
  checkpoint_keep_interval: 5_000

evaluation:
  interval: 10_000
  opponents: ["rollout:1000"]
  games: 50
  num_simulations: 128
