# Added for two players if games last hundreds of moves, so that learning need not wait for their end.
selfplay:
  segment_length: 64

targets:
  td_steps: 32

replay:
  min_size: 512
