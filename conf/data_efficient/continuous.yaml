# @package _global_
# Learns from few environment steps: continuous actions. Value targets come from a one-step search
# over sampled actions, and the policy mostly follows the gradient of the model's Q-value.
defaults:
  - vector
  - _self_
  - override /replay: uniform

network:
  entropy_bonus: 0.15

search:
  num_sampled_actions: 8
  max_num_considered_actions: 8
  # Actions differ far less in value than states do.
  normalization: siblings
  min_value_range: 0.01
  value_scale: 0.5

targets:
  td_steps: 1
  search_value_age: 0

replay:
  # The defaults, which uniform replay does not use.
  priority_exponent: 1.0
  importance_exponent: 1.0

reanalyze:
  # The entropy bonus keeps this policy wide.
  prior_weight: 1.0

learner:
  learning_rate: 3e-3
  reward_loss_weight: 1.0
  policy_loss_weight: 0.02
  action_gradient_weight: 0.3
  target_network_interval: 10
  average_decay: 0.8
