# resnet_spatial for search.dynamics=rules, which does not use the dynamics network.
defaults:
  - resnet_spatial
  - _self_

num_dynamics_blocks: 0
