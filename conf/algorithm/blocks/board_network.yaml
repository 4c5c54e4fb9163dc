# The widths that algorithm=muzero gives to network=board.
network:
  num_channels: 32
  num_blocks: 2
  global_pooling: true
