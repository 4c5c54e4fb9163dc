# For any two-player game, with or without a board. A new run derives the counts; see docs/games.md.
defaults:
  - mlp
  - _self_

transition: changes
hidden_sizes: [128, 128]
norm: none
