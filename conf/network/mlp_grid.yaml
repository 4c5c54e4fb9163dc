# For small object grids, such as MinAtar's: a pooled convolution, then fully connected networks.
defaults:
  - mlp_smooth_deep
  - _self_

encoder: grid
num_channels: 64
