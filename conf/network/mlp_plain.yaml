# Without normalization layers, for a replay buffer that turns over every few hundred steps.
defaults:
  - mlp
  - _self_

norm: none
