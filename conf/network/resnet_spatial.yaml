# resnet_small for boards whose actions are the squares, such as Go and Othello.
defaults:
  - resnet_small
  - _self_

spatial_policy: true
head_channels: 4
