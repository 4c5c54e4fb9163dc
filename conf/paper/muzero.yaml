# @package _global_
# MuZero (Schrittwieser et al., 2020). The other papers extend this file. What depends on the task
# or on the hardware is in algorithm/blocks/papers/. See docs/papers.md.
search:
  kind: puct
  dynamics: learned
  normalization: tree
  root_value: mean
  revisit_cost: 0.0

replay:
  use_symmetries: false

learner:
  num_unroll_steps: 5
  reward_loss_weight: 1.0
  weight_decay: 1e-4
  average_decay: 0.0
