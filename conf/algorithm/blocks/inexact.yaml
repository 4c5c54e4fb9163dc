# Added to entities.yaml if hidden state or chance moves the objects of a grid, and real steps are
# plentiful. With a small budget, imagined episodes teach more than refreshed returns.
learner:
  # A search follows the median outcome, and with full trust it would ignore rare dangers.
  imagination_weight: 0.4
  # The real samples train only the model.
  batch_size: 8

reanalyze:
  min_trust: 0.5
  imagined_per_sample: 16

targets:
  discount: 0.98
  td_steps: 8

selfplay:
  segment_length: 32

replay:
  samples_per_insert: 0.3

evaluation:
  # With little trust, deeper nodes hardly count.
  num_simulations: 16
