# For games of chance that show their afterstates: the model predicts frames (docs/methods.md).
defaults:
  - mlp
  - _self_

transition: frames
hidden_sizes: [256, 128]
transition_size: 64
