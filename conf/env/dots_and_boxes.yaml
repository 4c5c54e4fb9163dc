# @package _global_
# Other sizes, counted in boxes: env.parameters.num_rows=3 env.parameters.num_cols=3.
# A player who closes a box moves again.
defaults:
  - open_spiel
  - _self_
  - override /network: mlp_wide

env:
  game: dots_and_boxes
  parameters:
    num_rows: 2
    num_cols: 2
