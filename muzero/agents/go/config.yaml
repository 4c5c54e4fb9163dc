# muzero-train env=open_spiel 'env.game='"'"'go(board_size=9)'"'"'' search.dynamics=rules runtime=ray runtime.minutes=128 seed=3
seed: 3
env:
  kind: open_spiel
  name: go(board_size=9)
  num_stacked_frames: 2
  max_episode_steps: null
  staggered: false
  seats: false
  interface: '{"spec": {"observation_shape": [10, 9, 9], "observation_dtype": "bool",
    "observation_scale": 1.0, "num_actions": 82, "action_choices": [], "action_coordinates":
    0, "action_factors": [], "chance_channels": [], "num_players": 2, "turn_order":
    "alternating", "return_bounds": [-1.0, 1.0]}, "board_game": {"board": {"height":
    9, "width": 9, "entries": {"shape": [2, 4, 81], "dtype": "<i8", "data": "eNrt0jERACAMBMFgAHExgH8VwBARodhrtv/5iGqQJEmSt7kre7DT5Yf8wLQDSb4O78cRNg=="},
    "levels": {"shape": [2, 4, 0], "dtype": "<f8", "data": "eNoDAAAAAAE="}, "is_binary":
    {"shape": [4], "dtype": "|b1", "data": "eNpjZGRkBAAADgAF"}, "handover": {"shape":
    [324], "dtype": "<i8", "data": "eNoLZIAAxlF6lB5AOv4/BIyGxyg9kHTQaDiM0qP0KD1KgwEA4CIJPQ=="},
    "squares": {"shape": [2, 82, 1], "dtype": "<i8", "data": "eNpjYIAAxlF6lB4E9Pr/EDAaHqP0YKABKBcISw=="},
    "options": {"shape": [2, 82], "dtype": "<i8", "data": "eNpjYBgFo2DgASOU/g8FoyEyCgZDegQAWIgH+w=="},
    "has_chance": false, "soft_ends": false, "counts_passes": true, "pays_only_at_end":
    true, "counter_steps": {"shape": [4], "dtype": "<f8", "data": "eNpjYMAHPtgDAAI/ATA="}}},
    "task": {"layout": "board", "has_chance": false, "surprise_rate": 0.0, "num_frames":
    2, "has_path_rewards": false, "has_illegal_actions": true, "terminates": true,
    "always_terminates": true, "longest_episode": 128, "largest_reward": 1.0, "mean_reward":
    0.00390625, "largest_return": 1.0, "idle_reward": null, "game_length": 113.05555555555556,
    "branching_factor": 34.11351351351351}, "settings": {"env.num_stacked_frames":
    2, "env.encoding": "tensor", "env.frame_shape": null, "network.value_support_max":
    1.0, "network.value_support_size": 3, "network.reward_support_max": 1.0, "network.reward_support_size":
    3, "network.support_transform": false}}'
  game: go(board_size=9)
  parameters: {}
  turn_order: auto
  frame_shape: null
  encoding: tensor
  ownership: true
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
  num_channels: 48
  num_blocks: 6
  num_dynamics_blocks: null
  downsample: 1
  stem: residual
  head_channels: 8
  head_hidden_size: 104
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
  num_simulations: 18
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
  num_games: 32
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
  max_opening_moves: 17
  fork_fraction: 0.0
  max_fork_moves: 0
  exploration: 0.0
  epsilon: 0.0
  held_action_rate: 0.0
  graph_simulations: 0
  segment_length: 200
  weights_interval: 4
replay:
  capacity: 60000
  min_window: 15000
  max_policy_actions: null
  min_size: 2000
  samples_per_insert: 2.25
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
  td_steps: 64
  td_lambda: 0.94
  td_lambda_warmup: 0
  bootstrap: search
  correction: none
  td_step_age: null
  search_value_age: null
  search_value_start: 0
  imitation_weight: 0.0
learner:
  num_steps: 5000
  batch_size: 160
  num_unroll_steps: 1
  optimizer: muon
  learning_rate: 0.0096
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
  legal_loss_weight: 4.0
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
  paths: []
  offline: false
  pretrain_steps: 0
  max_steps: null
  skip_invalid: false
  clip_actions: false
  notation: auto
  komi_tolerance: 0.0
runtime:
  kind: ray
  device: auto
  cores: null
  gpus: null
  learner_threads: 1
  overlap: true
  minutes: 128.0
  checkpoint_interval: 200
  checkpoint_time_fraction: 0.02
  checkpoints_kept: 3
  checkpoint_keep_interval: 0
  log_interval: 100
  memory_limit_gb: null
  replica_timeout_seconds: 15.0
  address: null
  num_workers: auto
  gpus_per_worker: 0.0
  max_workers: 0
  num_replay_shards: 1
  inference: local
  num_inference_servers: 1
  on_lost_server: local
  lease_seconds: 0.5
  publish_seconds: 0.5
  prefetch: 4
  controller_seconds: 10.0
  heartbeat_seconds: 2.0
  deadline_seconds: 600.0
  max_failures: 5
  watchdog_seconds: 600.0
  log_inserts: true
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
  interval: 1250
  time_fraction: 0.25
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
