# For boards: the hidden state has the board's size.
defaults:
  - /schema/network/resnet@_here_
  - _self_

encoder: auto
projection_norm: batch
