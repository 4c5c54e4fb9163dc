# @package _global_
# MuZero's latent model, with the settings of the other groups. Naming it keeps env=gym from
# choosing algorithm=action_values.
selfplay:
  held_action_rate: 0.0
