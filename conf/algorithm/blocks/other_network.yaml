# Added to algorithm=muzero with a custom network, or a ResNet other than the board network.
learner:
  batch_size: 64
  learning_rate: 4e-3
