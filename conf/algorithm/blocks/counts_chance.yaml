# Added to algorithm=muzero with the model of counts in a game with chance.
replay:
  capacity: 20_000
