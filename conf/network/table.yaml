# For a single-player task with a row for each entity. A new run derives its layout; see
# docs/one_player.md.
defaults:
  - /schema/network/table@_here_
  - _self_

encoder: auto
transition: changes
