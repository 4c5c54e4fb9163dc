# For images on a GPU. An LSTM predicts cumulative rewards (the value prefix).
defaults:
  - resnet_atari
  - _self_

value_prefix_size: 512
