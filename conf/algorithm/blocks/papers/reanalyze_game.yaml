# The paper has no settings for MuZero Reanalyze in board games. Their value target remains the
# outcome, which only new games provide, so these get half of the searches.
reanalyze:
  max_share: 0.5

replay:
  # Twice MuZero's, so that a search yields as many samples.
  samples_per_insert: 4.0
