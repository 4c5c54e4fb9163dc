# Added for the model of counts if moves are free. Self-play values every legal move once, and the
# network learns from the returns of nearly greedy play, as in TD-Gammon.
search:
  # A move that is 0.01 worse loses one logit, unless the values of a position span more than this.
  min_value_range: 0.5
  value_scale: 1.0

selfplay:
  max_depth: 1
  num_games: 64
  weights_interval: 2

targets:
  td_steps: 16

replay:
  # Returns end in stored values. Outcomes reach earlier moves only as fast as those are replaced.
  capacity: 6_000
  min_size: 512
  samples_per_insert: 1.0

network:
  # Otherwise the prior sharpens until no value can overrule it.
  entropy_bonus: 0.3

learner:
  num_steps: 10_000
  average_decay: 0.8
  # The values choose the moves, so they get most of the shared layers.
  policy_loss_weight: 0.3
  value_loss_weight: 3.0

evaluation:
  interval: 2_500
  # Each values all moves of a position.
  num_simulations: 16
