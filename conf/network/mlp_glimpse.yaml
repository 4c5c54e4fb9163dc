# For pixels with a fixed background, on a CPU.
defaults:
  - mlp
  - _self_

encoder: glimpse
hidden_sizes: [192]
latent_size: 64
residual_dynamics: true
