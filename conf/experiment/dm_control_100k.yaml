# @package _global_
# @algorithm auto
# The DeepMind Control Suite from 100,000 simulator steps (extra `dmcontrol`), on one core:
# experiment=dm_control_100k env.id=shimmy:dm_control/walker-walk-v0
# It states only a task and a budget, so the trainer chooses the algorithm as it does for env=gym.
defaults:
  - override /env: dm_control

env:
  action_repeat: 2
  # The suite's 1,000 simulator steps.
  max_episode_steps: 500
  stochastic: false

replay:
  max_env_steps: 50_000
