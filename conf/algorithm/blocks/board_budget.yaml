# Added to algorithm=muzero for two players, if replay.max_env_steps limits the real moves.
replay:
  capacity: 200_000

reanalyze:
  fresh_fraction: 1.0
  max_target_age: 0
  batch_size: 512
  prior_weight: 0.5
