# For any two-player board game. A new run derives the board; see docs/games.md.
defaults:
  - resnet
  - _self_

transition: changes
# Narrow layers allow more games per hour.
num_channels: 16
num_blocks: 3
head_channels: 8
