# For boards as features, where a move changes little: the dynamics predict a residual.
defaults:
  - mlp_large
  - _self_

residual_dynamics: true
