# @package _global_
# A two-player, zero-sum, turn-based PettingZoo game (extra `pettingzoo`):
#   env=pettingzoo env.id=pettingzoo.classic:connect_four_v3
defaults:
  - gym
  - _self_

env:
  id: pettingzoo.classic:tictactoe_v3
  num_players: 2
