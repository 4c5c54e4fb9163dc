# resnet_spatial for search.dynamics=rules, which does not use the dynamics network.
defaults:
  - resnet_spatial
  - _self_

# Narrow layers allow more games per hour.
num_channels: 16
num_blocks: 4
num_dynamics_blocks: 0
