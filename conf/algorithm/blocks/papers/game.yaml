# How the papers train on board games. The value target is the outcome.
selfplay:
  temperature_drop_move: 30

targets:
  discount: 1.0
  bootstrap: search

replay:
  prioritized: false

learner:
  value_loss_weight: 1.0
