# Sampled MuZero, for thousands of actions: in training, each node considers a sampled subset.
defaults:
  - gumbel
  - _self_

num_sampled_actions: 20
