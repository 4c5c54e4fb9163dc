# For flat frames, whose transition network shares no weights between lines of a board.
defaults:
  - mlp_frames
  - _self_

transition_size: 256
