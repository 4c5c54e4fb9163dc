# @package _global_
# Learns from few environment steps: discrete actions, grids or images. A value target is the real
# reward plus the best Q-value of a new search of the next position, as in Q-learning. Returns of
# several steps would instead learn the value of the old policies that collected the data.
defaults:
  - vector
  - _self_
  - override /network: mlp_egocentric

search:
  num_simulations: 6
  max_num_considered_actions: 6
  normalization: siblings
  value_scale: 0.2
  root_value: best

selfplay:
  segment_length: 50

targets:
  td_steps: 1

replay:
  # Rewards and fatal steps are even rarer than in control tasks.
  priority_exponent: 0.8
  importance_exponent: 0.3

learner:
  num_unroll_steps: 1
  learning_rate: 1.5e-3
  value_loss: squared_error
  value_loss_weight: 3.0
  reward_loss_weight: 3.0
  policy_loss_weight: 0.1
  # The search compares the values after one step of the model, not those of the roots.
  root_loss_weight: 0.2
  latent_loss_weight: 0.0
  target_network_interval: 10
  average_decay: 0.9
