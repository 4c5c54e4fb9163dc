# Added to algorithm=action_values for continuous actions without images.
replay:
  # Uniform sampling rarely shows the learner a first success.
  prioritized: true
  priority_exponent: 0.5
  importance_exponent: 0.3

learner:
  reweights_imagination: true
  # This and the next depend on whether random episodes terminate.
  clipped_double_q: null

selfplay:
  held_action_rate: null
