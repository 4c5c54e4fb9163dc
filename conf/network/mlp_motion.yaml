# For stacked video frames with small moving objects, on a CPU.
defaults:
  - mlp_pictures
  - _self_

encoder: motion
hidden_sizes: [192]
latent_size: 64
residual_dynamics: true
