# Learns to predict the next frame of a board game whose actions are the squares.
defaults:
  - resnet_spatial_rules
  - _self_

transition: frames
transition_size: 24
scan_size: 12
