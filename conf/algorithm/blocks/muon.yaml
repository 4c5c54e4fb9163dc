# The optimizer of algorithm=muzero on boards, grids and tables.
learner:
  optimizer: muon
  warmup_steps: 0
  weight_decay: 0.06
