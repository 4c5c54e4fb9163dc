# EfficientZero's layers for the Atari 100k benchmark.
defaults:
  - resnet_atari
  - _self_

layers: efficientzero
num_blocks: 1
head_channels: 16
head_hidden_size: 32
# An LSTM predicts cumulative rewards.
value_prefix_size: 512
