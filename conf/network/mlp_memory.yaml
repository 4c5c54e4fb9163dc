# For partially observable tasks: attention over the last env.num_stacked_frames steps.
defaults:
  - mlp
  - _self_

memory: attention
