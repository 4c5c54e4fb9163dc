# Added to algorithm=muzero with the board network.
replay:
  # Outcomes are noisy labels, so new games teach more than repeated ones.
  samples_per_insert: 1.0

learner:
  num_steps: 5_000
  batch_size: 128
  learning_rate: 8e-3

evaluation:
  interval: 1_250
