# Added to algorithm=muzero for one player, with muon.yaml and reanalyze.yaml.
# See docs/one_player.md.
env:
  action_repeat: 1
  # The transition samples chance itself, and reads intervals instead of magnitudes.
  stochastic: false
  normalize_observations: false

search:
  num_simulations: 16
  max_num_considered_actions: 8
  value_scale: 0.5
  bfloat16: false

selfplay:
  num_games: 32
  max_depth: 1
  epsilon: 0.4
  segment_length: 8
  weights_interval: 16

targets:
  discount: 0.97
  td_steps: 3

replay:
  capacity: 200_000
  min_size: 1_000
  samples_per_insert: 2.0
  # By the transition's loss. A new step is seen soon.
  prioritized: true
  initial_priority: max

learner:
  num_steps: 5_000
  batch_size: 32
  learning_rate: 5e-3
  # The search mostly compares values, so they get most of the shared features.
  value_loss_weight: 3.0
  policy_loss_weight: 0.1
  final_learning_rate_fraction: 0.1
  average_decay: 0.85
  target_network_interval: 4
  bfloat16: false

reanalyze:
  positions: imagined
  min_trust: 0.25
  batch_size: 1_024

runtime:
  overlap: false

evaluation:
  interval: 1_250
  games: 16
  noise: 0.0
