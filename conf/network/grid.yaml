# For a single-player task on a grid. A new run derives its planes; see docs/one_player.md.
defaults:
  - resnet
  - _self_

encoder: grid
transition: changes
# Small layers allow more imagined episodes in the same time. A block is one convolution.
num_channels: 16
num_blocks: 3
head_hidden_size: 96
