# For medium-sized boards; between resnet_small and resnet.
defaults:
  - resnet
  - _self_

num_channels: 48
num_blocks: 3
num_dynamics_blocks: 1
