# muzero-train env=open_spiel env.game=chess search.dynamics=rules 'data.paths=['"'"'stockfish.pgn.zst'"'"']' data.offline=true runtime.cores=1 runtime.minutes=50 seed=3 evaluation.interval=1000000 targets.bootstrap=target_network targets.td_steps=8 targets.td_lambda=1
seed: 3
env:
  kind: open_spiel
  name: chess
  num_stacked_frames: 1
  max_episode_steps: null
  staggered: false
  seats: false
  interface: '{"spec": {"observation_shape": [21, 8, 8], "observation_dtype": "float32",
    "observation_scale": 1.0, "num_actions": 4674, "action_choices": [], "action_coordinates":
    0, "action_factors": [], "chance_channels": [], "num_players": 2, "turn_order":
    "alternating", "return_bounds": [-1.0, 1.0]}, "board_game": {"board": {"height":
    8, "width": 8, "entries": {"shape": [2, 20, 64], "dtype": "<i8", "data": "eNrt1rENwCAMAEEYmZKxGI2aAiTYIGlAPpqrvrHlKCmdl0mSJEmSJEmSJEmSJEmS5DPWMff72vep1+uf7X9+P8xfr3f/er3e/ev1evev1+vdv16vv7dv7j90X+zf/u3f/s3P/7/5uX/zi7V/83P/7j9svwCfqqR0"},
    "levels": {"shape": [2, 20, 0], "dtype": "<f8", "data": "eNoDAAAAAAE="}, "is_binary":
    {"shape": [20], "dtype": "|b1", "data": "eNpjZEQCDEAIBAAA2gAT"}, "handover": {"shape":
    [1280], "dtype": "<i8", "data": "eNrt1qENACAMBVEYGcdajMYEVHQDHPTVoM7czyXMltcv333y8Hj8g7z+8Xj984fH658/PF7//OHx+ucPj/+WX/ovzQ/729/+9ufP/58//fNXa3/+9K//snwAPayYfw=="},
    "squares": {"shape": [2, 4674, 1], "dtype": "<i8", "data": "eNrt2jEKwCAUBUGPFe9/KbuksLNYCOnCzBFkecXHa8B36968BDpCR+gIdISO0BH/Mz0B9ggdoSPQETpCR+gIgvsR9ggdoSPQETpCR+gIivsR9ggdoSPQETpCR+gIivsR9ggdoSPQETpCR+gIivsR9ggdoSPQETpCR+gIivsR9ggdoSPQETpCR+gIivsR9ggdoSPQETpCR+gIytQV9gkdoSPQETpCR+gIXvAfCXuEjtAR6AgdoSN0BMX9CHuEjtAR6AgdoSN0BMX9CHuEjtAR6AgdoSN0BMX9CHuEjtAR6AgdoSN0BMX9CHuEjtAR6AgdoSN0BMX9CHuEjtAR6AgdoSN0BMX9CHuEjtAR6AgdoSN0BOW8Hz0FtIVX"},
    "options": {"shape": [2, 4674], "dtype": "<i8", "data": "eNrt1LENADAIBDHYf58o25GCEahQTOP+dSKiL8mBt/rsQR1RR9QRqSPqiDqijkgdUUfUEXVE6og6oo6oI1JH1BF1RB3piDqijqgjUkfUEXVEHZE6oo6oI+qI1BF1RB1RR6SOqCPqiDrSEXVEHVFHpI6oI+qIOiJ1RB1RR9QRqSPqiDqijkgdUUfUEXWkI+qIOqKOSB1RR9zg0RX9J+qIOiJ1RB1RR9QRqSPqiDqijkgdUUfUEXVkD+qIOqKOSB1RR9QRdUTqiDqijqgjUkfUEXVEHZE6oo6oI+rIHtQRdUQdkTqijqgj6ojUEXVEHVFHpI6oI+qIOiJ1RB1RR9SRPagj6og6InVEHVFH1BGpI+qIOuJnPvET9P8="},
    "has_chance": false, "soft_ends": true, "counts_passes": false, "pays_only_at_end":
    false, "counter_steps": {"shape": [20], "dtype": "<f8", "data": "eNpjYKAneGAPoT+A6IQfbi322NV9gKsDAMuVBw4="}}},
    "task": {"layout": "board", "has_chance": false, "surprise_rate": 0.0, "num_frames":
    1, "has_path_rewards": false, "has_illegal_actions": true, "terminates": true,
    "always_terminates": true, "longest_episode": 128, "largest_reward": 1.0, "mean_reward":
    0.0009765625, "largest_return": 1.0, "idle_reward": null, "game_length": 376.3333333333333,
    "branching_factor": 23.447741364038972}, "settings": {"env.num_stacked_frames":
    1, "env.encoding": "tensor", "env.frame_shape": null, "network.value_support_max":
    1.0, "network.value_support_size": 3, "network.reward_support_max": 1.0, "network.reward_support_size":
    3, "network.support_transform": false}}'
  game: chess
  parameters: {}
  turn_order: auto
  frame_shape: null
  encoding: tensor
  ownership: false
  afterstates: false
network:
  kind: resnet
  encoder: auto
  transition: changes
  size: null
  value_support_max: null
  value_support_size: null
  reward_support_max: null
  reward_support_size: null
  support_transform: null
  projection_size: 0
  projection_norm: batch
  entropy_bonus: 0.0
  turn_head: null
  num_chance_codes: 0
  num_channels: 32
  num_blocks: 4
  num_dynamics_blocks: null
  downsample: 1
  stem: residual
  head_channels: 8
  head_hidden_size: 64
  spatial_policy: false
  global_pooling: true
  pooled_legality: true
  pooled_transition: true
  transition_size: 0
  scan_size: 0
  region_planes: 0
  value_prefix_size: 0
  value_prefix_steps: 5
  norm: batch
search:
  kind: gumbel
  num_simulations: 8
  dynamics: rules
  num_chance_samples: 8
  max_depth: null
  chance_value: expected
  normalization: siblings
  value_min: -1.0
  value_max: 1.0
  min_value_range: 0.01
  pb_c_init: 1.25
  pb_c_base: 19652.0
  first_play_urgency: minimum
  root_dirichlet_alpha: 0.3
  root_exploration_fraction: 0.25
  forced_playouts: 0.0
  max_num_considered_actions: null
  gumbel_scale: 1.0
  value_scale: 0.1
  maxvisit_init: 50.0
  use_mixed_value: true
  root_value: policy
  num_sampled_actions: null
  wide_sample_share: 0.25
  evaluates_mode: false
  revisit_cost: 0.0
  idle_reward: null
  num_threads: 1
  pipelined: false
  bfloat16: null
  backend: auto
  device: auto
  cuda_graph: true
selfplay:
  num_games: 256
  num_simulations: null
  max_depth: null
  progressive_simulations: []
  progressive_steps: []
  full_search_fraction: 1.0
  fast_simulations: null
  reuse_subtree: false
  temperatures:
  - 1.0
  temperature_steps: []
  temperature_drop_move: null
  opening_fraction: 0.9
  max_opening_moves: 128
  fork_fraction: 0.0
  max_fork_moves: 0
  exploration: 0.0
  epsilon: 0.0
  held_action_rate: 0.0
  graph_simulations: 0
  segment_length: 200
  weights_interval: 4
replay:
  capacity: 505812
  min_window: null
  max_policy_actions: 128
  min_size: 2000
  samples_per_insert: 1.0
  max_env_steps: null
  error_buffer: null
  prioritized: false
  priority_exponent: 1.0
  importance_exponent: 1.0
  final_importance_exponent: null
  use_symmetries: true
  max_times_sampled: null
  max_behaviour_age: null
  initial_priority: error
  save_with_checkpoint: true
targets:
  discount: 1.0
  td_steps: 8
  td_lambda: 1.0
  td_lambda_warmup: 0
  bootstrap: target_network
  correction: none
  td_step_age: null
  search_value_age: null
  search_value_start: 0
  imitation_weight: 0.0
learner:
  num_steps: 79033
  batch_size: 64
  num_unroll_steps: 1
  optimizer: muon
  learning_rate: 0.015
  schedule: cosine
  warmup_steps: 0
  final_learning_rate_fraction: 0.0
  decay_steps: 100000
  decay_rate: 0.1
  weight_decay: 0.06
  max_gradient_norm: 5.0
  value_loss: cross_entropy
  value_loss_weight: 1.0
  reward_loss_weight: 1.0
  policy_loss_weight: 1.0
  root_loss_weight: 1.0
  consistency_loss_weight: 0.0
  latent_loss_weight: 0.0
  legal_loss_weight: 146.0625
  decay_transition: true
  ownership_loss_weight: 1.5
  next_observations: false
  action_gradient_weight: 0.0
  end_priority: 0.0
  imagination_weight: 1.0
  imagination_interval: 1
  reweights_imagination: false
  clipped_double_q: true
  novelty_bonus: 1.0
  policy_temperature: 0.15
  contrastive_loss_weight: 0.0
  max_shift: 0
  intensity_noise: 0.0
  turn_loss_weight: 1.0
  afterstate_value_loss_weight: 0.25
  chance_loss_weight: 1.0
  commitment_loss_weight: 0.25
  target_network_interval: 100
  average_decay: 0.9
  bfloat16: false
  backend: auto
  compile: false
  cuda_graph: null
  frames_on_device: null
  replicas: 1
  sync: allreduce
  max_gradient_lag: 16
  max_nonfinite_steps: 5
reanalyze:
  fresh_fraction: 0.0
  positions: stalest
  min_trust: null
  recent_fraction: 0.0
  horizon: 8
  imagined_per_sample: 4
  max_depth: null
  temperature: 0.02
  imagined_lambda: 0.8
  imagined_epsilon: 0.2
  imagined_revisit_cost: 2.0
  graph_simulations: 0
  max_target_age: 1000
  batch_size: 256
  num_simulations: null
  prior_weight: 1.0
  max_share: 0.8
  prefetch: 0
  max_lag: 100
data:
  paths:
  - stockfish.pgn.zst
  offline: true
  pretrain_steps: 0
  max_steps: null
  skip_invalid: false
  clip_actions: false
  notation: auto
  komi_tolerance: 0.0
runtime:
  kind: local
  device: auto
  cores: 1
  gpus: null
  learner_threads: 1
  overlap: true
  minutes: 50.0
  checkpoint_interval: 200
  checkpoint_time_fraction: 0.02
  checkpoints_kept: 3
  checkpoint_keep_interval: 0
  log_interval: 100
  memory_limit_gb: null
  replica_timeout_seconds: 15.0
gatekeeping:
  interval: 0
  games: 100
  threshold: 0.55
  num_simulations: null
  max_opening_moves: 4
league:
  folder: null
  role: main
  player: null
  matchmaking: squared
  num_opponents: 4
  exchange_interval: 100
  self_play_fraction: 0.35
  verification_fraction: 0.15
  min_copy_steps: 1000
  max_copy_steps: 2000
  copy_win_rate: 0.7
  decay: 0.99
  min_games: 8
evaluation:
  interval: 1000000
  time_fraction: null
  elo: true
  games: 100
  num_simulations: 64
  graph_simulations: 0
  opponents:
  - random
  engine_timeout_seconds: 60.0
  max_opening_moves: 4
  min_distinct_games: null
  noise: 0.0
  stop_early: false
  exhaustive: false
  max_episode_steps: null
  env_kwargs: {}
logger:
  tensorboard: null
  wandb: false
  wandb_project: muzero
  wandb_mode: offline
  progress: auto
  progress_interval_seconds: 5.0
