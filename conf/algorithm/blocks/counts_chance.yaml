# Added to counts_one_move.yaml in a game with chance.
search:
  # The dice explore, so the moves can be greedier.
  value_scale: 2.5

selfplay:
  opening_fraction: 0.25

replay:
  capacity: 4_000

learner:
  policy_loss_weight: 0.1
