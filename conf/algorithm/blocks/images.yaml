# Added to algorithm=action_values for images, with which a learner step costs several times as much.
replay:
  samples_per_insert: 4.0
  # At this ratio, uniform sampling would show the learner few rewards.
  prioritized: true
  priority_exponent: 0.5
  importance_exponent: 0.3

learner:
  # The maximum over the actions turns noise in the encoder's weights into inflated values.
  learning_rate: 1e-3
  final_learning_rate_fraction: 0.1
  average_decay: 0.95
