# MuZero Reanalyze as it was published for Atari.
reanalyze:
  max_share: 0.8

targets:
  td_steps: 5
  bootstrap: target_network

replay:
  # Five times MuZero's, so that a search yields as many samples.
  samples_per_insert: 10.0

learner:
  value_loss_weight: 0.25
