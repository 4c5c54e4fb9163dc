# The reanalyze of algorithm=muzero, for one player and for two.
reanalyze:
  fresh_fraction: 1.0
  max_target_age: 0
  prior_weight: 0.5
