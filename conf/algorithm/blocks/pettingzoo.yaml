# Added to algorithm=seats for PettingZoo, whose environments are far slower than the learner, and
# often end only at a time limit.
selfplay:
  num_games: 64
  segment_length: 48

targets:
  discount: 0.95

replay:
  samples_per_insert: 4.0

evaluation:
  games: 50
