# Added to counts_one_move.yaml in a game with chance.
selfplay:
  # The dice vary the games.
  opening_fraction: 0.0

learner:
  policy_loss_weight: 0.1

search:
  # The dice do the exploring too.
  value_scale: 2.5

replay:
  capacity: 4_000
