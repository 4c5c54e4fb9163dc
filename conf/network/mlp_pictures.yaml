# For images on a CPU: a few strided convolutions, then fully connected dynamics and prediction.
defaults:
  - mlp_wide
  - _self_

encoder: conv
num_channels: 32
latent_size: 128
