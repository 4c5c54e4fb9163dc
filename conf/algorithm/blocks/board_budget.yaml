# Added with reanalyze.yaml for two players, if replay.max_env_steps limits the real moves.
replay:
  capacity: 200_000

reanalyze:
  batch_size: 512
