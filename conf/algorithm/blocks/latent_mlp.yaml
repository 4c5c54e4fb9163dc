# Added to algorithm=muzero with an MLP that learns a latent model.
search:
  num_simulations: 16

replay:
  capacity: 200_000

learner:
  num_unroll_steps: 4
