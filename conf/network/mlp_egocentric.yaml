# For object grids with a player: `mlp_grid` plus the surroundings of every unique object. The
# shallow networks learn rare events from fewer examples.
defaults:
  - mlp_grid
  - _self_

hidden_sizes: [128]
num_channels: 32
view_radius: 3
