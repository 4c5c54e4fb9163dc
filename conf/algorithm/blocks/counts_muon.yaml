# Added to board_muon.yaml for the model of counts, whose small network plays many more moves.
replay:
  capacity: 30_000

learner:
  batch_size: 128
  # Its layers have no normalization.
  learning_rate: 5e-3
  weight_decay: 0.03
