# Fully connected networks with a vector as latent state. See docs/models.md.
defaults:
  - /schema/network/mlp@_here_
  - _self_

encoder: auto
norm: batch
projection_norm: batch
