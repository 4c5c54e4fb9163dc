# Added to board_training.yaml with muon.yaml, unless the command names another optimizer.
selfplay:
  weights_interval: 4

replay:
  # The agent improves quickly, so older targets would hold it back.
  capacity: 15_000

learner:
  batch_size: 64
  learning_rate: 1.5e-2
  decay_transition: true
  average_decay: 0.9
