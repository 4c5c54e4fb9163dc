# Added to entities.yaml and inexact.yaml for sprites. See docs/atari.md.
network:
  latent_steps: 3

search:
  max_num_considered_actions: 6

selfplay:
  # Few, so that each plays several long games within a small budget.
  num_games: 8
  held_action_rate: 0.06
  epsilon: 0.0

learner:
  batch_size: 32
  learning_rate: 3e-3
  # The last data are the best.
  final_learning_rate_fraction: 0.3
  weight_decay: 0.2
  average_decay: 0.95
  imagination_weight: 1.0

reanalyze:
  # No model predicts where new sprites appear, so reanalyze refreshes stored episodes only.
  min_trust: 1.0
  recent_fraction: 0.3
  imagined_per_sample: 24
  batch_size: 512

targets:
  discount: 0.99
  td_steps: 12

replay:
  samples_per_insert: 1.0

evaluation:
  num_simulations: 8
  # In some games, the policy scores more than the search.
  compared_simulations: 8
