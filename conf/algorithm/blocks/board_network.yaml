# The widths that algorithm=muzero gives to network=board.
network:
  num_channels: 32
  num_blocks: 4
  global_pooling: true
  pooled_legality: true
  plane_sums: true
  line_size: 32
