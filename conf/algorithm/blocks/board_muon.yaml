# Added to board_training.yaml, unless the command names another optimizer.
selfplay:
  weights_interval: 4

replay:
  # The agent improves quickly, so older targets would hold it back.
  capacity: 15_000

learner:
  batch_size: 64
  optimizer: muon
  learning_rate: 1.5e-2
  warmup_steps: 0
  weight_decay: 0.06
  decay_transition: true
  average_decay: 0.9
