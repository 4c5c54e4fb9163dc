# @package _global_
# MuZero Reanalyze (Schrittwieser et al., 2020, appendix H).
defaults:
  - muzero
  - _self_

reanalyze:
  fresh_fraction: 0.8
  # No target counts as fresh for long, so four of five searches always go to stored positions.
  max_target_age: 0
  max_share: 0.8
  batch_size: 512
  # Without it, repeated searches sharpen the policy until it explores nothing.
  root_noise: true

targets:
  td_steps: 5
  bootstrap: target_network

replay:
  # Five times MuZero's, so that a search yields as many samples.
  samples_per_insert: 10.0

learner:
  value_loss_weight: 0.25
