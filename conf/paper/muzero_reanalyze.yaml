# @package _global_
# MuZero Reanalyze (Schrittwieser et al., 2020, appendix H). Its targets and its amount of reanalyze
# depend on the task; see algorithm/blocks/papers/.
defaults:
  - muzero
  - _self_

reanalyze:
  fresh_fraction: 0.8
  # No target stays fresh for long, so stored positions always get `max_share` of the searches.
  max_target_age: 0
  batch_size: 512
  # Without it, repeated searches sharpen the policy until it explores nothing.
  root_noise: true
