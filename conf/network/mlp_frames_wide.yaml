# For flat frames, whose transition network shares no weights between lines of a board.
defaults:
  - mlp_frames
  - _self_

hidden_sizes: [128, 128]
transition_size: 256
norm: none
