# How the papers train on Atari.
search:
  root_dirichlet_alpha: 0.25

selfplay:
  num_games: 16
  segment_length: 200
  temperatures: [1.0, 0.5, 0.25]

targets:
  discount: 0.997
  td_steps: 10
  bootstrap: search

replay:
  prioritized: true

learner:
  value_loss_weight: 1.0

evaluation:
  # Without noise, an agent can repeat one useless move for a whole game.
  noise: null
