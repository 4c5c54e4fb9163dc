# Gumbel MuZero: few simulations are enough, and its own noise explores.
kind: gumbel
# Derived from the number of simulations.
max_num_considered_actions: null
