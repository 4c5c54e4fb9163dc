defaults:
  - mlp_smooth
  - _self_

hidden_sizes: [128, 128]
