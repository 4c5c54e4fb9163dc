# For boards whose actions are the squares, such as Go and Othello, with search.dynamics=rules, which
# does not use the dynamics network.
defaults:
  - resnet
  - _self_

spatial_policy: true
head_channels: 4
# Narrow layers allow more games per hour.
num_channels: 16
num_blocks: 4
num_dynamics_blocks: 0
