# Added to the board network for a few minutes without chance. Until it recognizes how games end,
# a search is no better than random play.
replay:
  # The last moves of a game have the largest errors.
  prioritized: true
  priority_exponent: 1.5
  importance_exponent: 0.0
  samples_per_insert: 1.5
