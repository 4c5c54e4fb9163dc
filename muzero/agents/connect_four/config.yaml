# muzero-train env=connect_four evaluation=none seed=8 runtime.minutes=120
# from learner step 192: search.dynamics: rules -> learned
# from learner step 4508: network.num_channels: 32 -> 40, network.num_blocks: 4 -> 5, network.head_hidden_size: 64 -> 80, search.num_simulations: 8 -> 12, selfplay.num_games: 256 -> 144, replay.capacity: 15000 -> 30000, replay.min_window: None -> 15000, replay.samples_per_insert: 1.0 -> 1.5, learner.batch_size: 64 -> 96, learner.learning_rate: 0.015 -> 0.012, runtime.checkpoint_interval: 1000 -> 200, runtime.checkpoint_time_fraction: None -> 0.02
config_version: 1
seed: 8
label: null
env:
  kind: open_spiel
  name: connect_four
  num_stacked_frames: 1
  max_episode_steps: null
  staggered: false
  seats: false
  interface: '{"spec": {"observation_shape": [4, 6, 7], "observation_dtype": "bool",
    "observation_scale": 1.0, "num_actions": 7, "action_choices": [], "action_coordinates":
    0, "action_factors": [], "chance_channels": [], "num_players": 2, "turn_order":
    "alternating", "return_bounds": [-1.0, 1.0]}, "layout": {"board": {"height": 6,
    "width": 7, "entries": {"shape": [2, 3, 42], "dtype": "<i8", "data": "eNpjYIAAxlF6lB6lhz299j8EjIbHaHgORlp7NByoSgMAEYIQcA=="},
    "levels": {"shape": [2, 3, 0], "dtype": "<f8", "data": "eNoDAAAAAAE="}, "is_binary":
    {"shape": [3], "dtype": "|b1", "data": "eNpjZGQEAAAJAAQ="}, "handover": {"shape":
    [126], "dtype": "<i8", "data": "eNrTYoAAxlGaKvTa/xAwGh7UobVHw4GqNADM/wh3"}, "squares":
    {"shape": [2, 7, 6], "dtype": "<i8", "data": "eNpjYIAAdiLpe/8hYFQ9dvr6aPhQVT0A3kZnzw=="},
    "options": {"shape": [2, 7], "dtype": "<i8", "data": "eNpjYKAvAAAAcAAB"}, "has_chance":
    false, "soft_ends": true, "counts_passes": false, "pays_only_at_end": false, "counter_steps":
    {"shape": [3], "dtype": "<f8", "data": "eNpjYMAOAAAYAAE="}, "pieces": null, "conditions":
    null, "pools_numbers": false, "destinations": null, "weighs_risks": true}}, "task":
    {"layout": "board", "has_chance": false, "has_hidden_information": false, "surprise_rate":
    0.0, "num_frames": 1, "has_path_rewards": false, "has_illegal_actions": true,
    "terminates": true, "always_terminates": true, "longest_episode": 39, "largest_reward":
    1.0, "mean_reward": 0.04248046875, "largest_return": 1.0, "idle_reward": null,
    "game_length": 21.114583333333332, "branching_factor": 6.7331031080414405}, "settings":
    {"env.num_stacked_frames": 1, "env.encoding": "tensor", "env.frame_shape": null,
    "env.observation_scale": 1.0, "network.value_support_max": 1.0, "network.value_support_size":
    3, "network.reward_support_max": 1.0, "network.reward_support_size": 3, "network.support_transform":
    false}}'
  game: connect_four
  parameters: {}
  turn_order: auto
  frame_shape: null
  encoding: tensor
  observation_scale: 1.0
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
  target: null
  kwargs: {}
  check: true
  compatibility: []
  num_channels: 40
  num_blocks: 5
  num_dynamics_blocks: null
  downsample: 1
  stem: residual
  layers: muzero
  head_channels: 8
  head_hidden_size: 80
  spatial_policy: false
  global_pooling: true
  pooled_legality: true
  plane_sums: true
  line_size: 32
  move_head: false
  pooled_transition: false
  transition_size: 0
  scan_size: 0
  region_planes: 0
  value_prefix_size: 0
  value_prefix_steps: 5
  norm: batch
search:
  kind: gumbel
  num_simulations: 12
  dynamics: learned
  switches_dynamics: true
  num_chance_samples: 8
  max_depth: null
  max_learned_depth: null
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
graph:
  depth_weight: 0.6
  leaf_cost: 0.02
  min_trust: 0.7
  moves_per_budget: 256
  exploring_moves_per_budget: 64
  searches_per_budget: 8
  enough_rewards: 16
  distance_discount: 0.9
selfplay:
  num_games: 144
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
  max_opening_moves: 15
  fork_fraction: 0.0
  max_fork_moves: 0
  epsilon: 0.0
  held_action_rate: 0.0
  graph_simulations: 0
  familiar_count: null
  model_check_fraction: 0.15
  allow_misreading: false
  segment_length: 200
  weights_interval: 4
replay:
  capacity: 30000
  min_window: 15000
  max_policy_actions: null
  min_size: 2000
  samples_per_insert: 1.5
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
  td_lambda: 0.8
  td_lambda_warmup: 0
  bootstrap: search
  correction: none
  td_step_age: null
  search_value_age: null
  search_value_start: 0
  imitation_weight: 0.0
learner:
  num_steps: 5000
  batch_size: 96
  num_unroll_steps: 1
  unroll_fraction: 1.0
  optimizer: muon
  learning_rate: 0.012
  schedule: cosine
  warmup_steps: 0
  final_learning_rate_fraction: 0.0
  decay_steps: 100000
  decay_rate: 0.1
  weight_decay: 0.06
  max_gradient_norm: 5.0
  value_loss: cross_entropy
  allow_clamping: false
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
  num_future_moves: 0
  action_gradient_weight: 0.0
  end_priority: 0.0
  imagination_weight: 1.0
  imagination_interval: 1
  reweights_imagination: false
  clipped_double_q: true
  greedy_returns: false
  huber_threshold: null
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
  root_noise: false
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
  kind: local
  device: auto
  cores: null
  gpus: null
  learner_threads: 1
  overlap: true
  minutes: 120.0
  checkpoint_interval: 200
  checkpoint_seconds: 300.0
  checkpoint_time_fraction: 0.02
  checkpoints_kept: 3
  checkpoint_keep_interval: 0
  log_interval: 100
  memory_limit_gb: null
  replica_timeout_seconds: 15.0
growth:
  enabled: true
  stage: 3
  base:
    learner.batch_size: 64
    learner.bfloat16: false
    learner.learning_rate: 0.015
    network.head_hidden_size: 64
    network.num_blocks: 4
    network.num_channels: 32
    reanalyze.batch_size: 256
    replay.capacity: 15000
    replay.min_size: 2000
    replay.min_window: null
    replay.samples_per_insert: 1.0
    runtime.checkpoint_interval: 1000
    runtime.checkpoint_time_fraction: null
    runtime.deadline_seconds: null
    runtime.watchdog_seconds: null
    search.bfloat16: null
    search.num_simulations: 8
    selfplay.max_opening_moves: 15
    selfplay.num_games: 256
    targets.discount: 1.0
  cores: 2.0
  head_start: 0.0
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
  interval: 0
  time_fraction: null
  elo: false
  strength_fraction: 0.1
  games: 50
  num_simulations: 128
  training_simulations: null
  compared_simulations: 0
  graph_simulations: 0
  play_leaves: null
  opponents:
  - rollout:1000
  engine_timeout_seconds: 60.0
  max_opening_moves: 4
  min_distinct_games: null
  noise: 0.0
  stop_early: false
  exhaustive: false
  allow_unfit: false
  max_episode_steps: null
  env_kwargs: {}
logger:
  tensorboard: null
  wandb: false
  wandb_project: muzero
  wandb_mode: offline
  progress: auto
  progress_interval_seconds: 5.0
explicit:
- env
- evaluation
- runtime.minutes
- seed
