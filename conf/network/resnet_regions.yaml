# resnet_frames for games whose rules depend on connected groups of pieces, such as Go.
defaults:
  - resnet_frames
  - _self_

num_dynamics_blocks: 1
scan_size: 0
region_planes: 2
