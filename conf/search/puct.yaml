# MuZero: PUCT with Dirichlet noise at the root; moves are sampled from the visit counts.
kind: puct
num_simulations: 50
