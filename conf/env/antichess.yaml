# @package _global_
# A player wins by losing all pieces. Captures are forced, so games are short.
defaults:
  - chess
  - _self_

env:
  game: antichess
  max_episode_steps: null
