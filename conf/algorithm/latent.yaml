# @package _global_
# The published MuZero and EfficientZero, which learn a latent model. It has the settings of the
# other groups, so naming it only keeps the task from choosing another algorithm.
selfplay:
  held_action_rate: 0.0
