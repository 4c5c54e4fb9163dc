# resnet_small with a deeper representation network. It runs once per move, whereas the dynamics run
# once per simulation.
defaults:
  - resnet_small
  - _self_

num_blocks: 4
