# Gumbel MuZero: works with few simulations, and explores through its Gumbel noise.
kind: gumbel
# Derived from the number of simulations.
max_num_considered_actions: null
