# For physics with small time steps, where an action changes little: the dynamics predict a
# residual.
defaults:
  - mlp
  - _self_

residual_dynamics: true
