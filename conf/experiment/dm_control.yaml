# @package _global_
# @algorithm auto
# Cartpole swing-up from the DeepMind Control Suite (extra `dmcontrol`). Minutes on one core.
defaults:
  - dm_control_100k
