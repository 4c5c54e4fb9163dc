# Added to continuous.yaml if environment steps have no budget.
replay:
  # Loss-adjusted prioritized replay (Fujimoto et al., 2020): a large error is sampled more often
  # instead of having a large gradient, so the Huber loss takes the place of importance weights.
  priority_exponent: 1.0
  importance_exponent: 0.0

learner:
  huber_threshold: 0.03
  # Real steps are cheap, and with the full weight more runs keep their first gait.
  imagination_weight: 0.1

selfplay:
  # Episodes then span fewer learner steps, so their ends reflect a more recent policy.
  num_games: 16
