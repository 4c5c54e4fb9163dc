# The value that a stored run gets for a setting that its config lacks, because the setting did not
# exist yet. It is the behaviour that the run had, so an entry never changes, even when the
# default of the schema changes. `env=gym` holds what that kind adds to `env` or replaces in it.
# `spellings.py` then adds `compatibility`, and replaces a null `encoder` or `transition`.
#
# - To add a setting, add it here with the value that keeps the behaviour from before.
# - To remove one, move it to `removed`, with the value at which it had no effect. Runs that had
#   another value load with a warning, so the weights must not depend on a removed setting.

seed: 0
label: null

env:
  num_stacked_frames: 1
  max_episode_steps: null
  staggered: false
  seats: false
  interface: null

env=open_spiel:
  name: ${env.game}
  parameters: {}
  turn_order: auto
  frame_shape: null
  encoding: tensor
  observation_scale: 1.0
  ownership: false
  afterstates: false

env=gym:
  name: ${env.id}
  factory: null
  kwargs: {}
  library: gymnasium
  vectorization: sync
  num_players: 1
  turn_order: auto
  return_bounds: null
  reward_scale: 1.0
  channels: detect
  structured_observations: false
  previous_action: false
  normalize_observations: false
  sprites: false
  mask_layout: null
  action_bins: null
  action_repeat: 1
  stochastic: false
  info_keys: []
  max_restarts: 0

env=atari:
  name: ${env.game}
  num_stacked_frames: 4
  frame_skip: 4
  repeat_action_probability: 0.0
  noop_max: 30
  sprites: false
  screen_size: 84
  grayscale: true
  episodic_life: false
  clip_reward: true
  full_action_space: false
  max_frames: 108000

network:
  encoder: null
  transition: null
  size: null
  value_support_max: null
  value_support_size: null
  reward_support_max: null
  reward_support_size: null
  support_transform: null
  projection_size: 0
  projection_norm: auto
  entropy_bonus: 0.0
  turn_head: null
  num_chance_codes: 0
  target: null
  kwargs: {}
  check: true

network=mlp:
  latent_size: 64
  hidden_sizes: [128]
  norm: none
  num_channels: 0
  downsample: 16
  view_radius: 0
  action_values: false
  embedding_size: 0
  observes_mask: null
  residual_dynamics: false
  transition_size: 0
  memory: none

network=resnet:
  num_channels: 64
  num_blocks: 4
  num_dynamics_blocks: null
  downsample: 1
  stem: residual
  layers: muzero
  head_channels: 8
  head_hidden_size: 64
  spatial_policy: false
  global_pooling: false
  pooled_legality: false
  plane_sums: false
  line_size: 0
  move_head: false
  pooled_transition: false
  transition_size: 0
  scan_size: 0
  region_planes: 0
  value_prefix_size: 0
  value_prefix_steps: 5
  norm: batch

network=table:
  num_channels: 32
  num_blocks: 2

network=sprites:
  num_channels: 64
  head_hidden_size: 128
  advantage_rank: 6
  latent_steps: 0
  reward_unit: 0.25
  brightness_unit: 0.05
  other_sprites_weight: 0.15
  reward_weight: 10.0
  end_weight: 5.0

network=custom:
  action_values: false
  hidden_sizes: [128, 128]
  embedding_size: 0
  observes_mask: null

search:
  kind: gumbel
  num_simulations: 32
  dynamics: learned
  switches_dynamics: false
  max_learned_depth: null
  num_chance_samples: 8
  max_depth: null
  chance_value: expected
  normalization: tree
  value_min: -1.0
  value_max: 1.0
  min_value_range: 0.01
  pb_c_init: 1.25
  pb_c_base: 19652.0
  first_play_urgency: minimum
  root_dirichlet_alpha: 0.3
  root_exploration_fraction: 0.25
  forced_playouts: 0.0
  max_num_considered_actions: 16
  gumbel_scale: 1.0
  value_scale: 0.1
  maxvisit_init: 50.0
  use_mixed_value: true
  root_value: mean
  num_sampled_actions: null
  wide_sample_share: 0.25
  evaluates_mode: false
  revisit_cost: null
  idle_reward: null
  num_threads: 1
  pipelined: false
  bfloat16: false
  backend: auto
  device: learner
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
  num_games: 64
  num_simulations: null
  max_depth: null
  progressive_simulations: []
  progressive_steps: []
  full_search_fraction: 1.0
  fast_simulations: null
  reuse_subtree: false
  temperatures: [1.0]
  temperature_steps: []
  temperature_drop_move: null
  opening_fraction: 0.0
  max_opening_moves: 0
  fork_fraction: 0.0
  max_fork_moves: 0
  epsilon: 0.0
  held_action_rate: 0.0
  graph_simulations: 0
  familiar_count: null
  model_check_fraction: 0.0
  finds_wins: false
  allow_misreading: true
  segment_length: 200
  weights_interval: 1

replay:
  capacity: 100000
  min_window: null
  max_policy_actions: null
  min_size: 2000
  samples_per_insert: 4.0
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
  discount: 0.997
  td_steps: 10
  td_lambda: 1.0
  td_lambda_warmup: 0
  bootstrap: search
  correction: none
  td_step_age: null
  search_value_age: null
  search_value_start: 0
  imitation_weight: 0.0

learner:
  num_steps: 10000
  batch_size: 256
  num_unroll_steps: 5
  unroll_fraction: 1.0
  optimizer: adam
  learning_rate: 0.001
  schedule: cosine
  warmup_steps: 0
  final_learning_rate_fraction: 0.0
  decay_steps: 100000
  decay_rate: 0.1
  weight_decay: 0.0001
  max_gradient_norm: 5.0
  value_loss: cross_entropy
  allow_clamping: true
  value_loss_weight: 0.25
  reward_loss_weight: 1.0
  policy_loss_weight: 1.0
  root_loss_weight: 1.0
  consistency_loss_weight: 0.0
  latent_loss_weight: 0.0
  legal_loss_weight: 4.0
  decay_transition: false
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
  average_decay: 0.0
  bfloat16: false
  backend: auto
  compile: false
  cuda_graph: false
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
  device: auto
  cores: null
  gpus: null
  learner_threads: 1
  overlap: false
  minutes: null
  checkpoint_interval: 1000
  checkpoint_seconds: 300.0
  checkpoint_time_fraction: null
  checkpoints_kept: 3
  checkpoint_keep_interval: 0
  log_interval: 100
  memory_limit_gb: null
  replica_timeout_seconds: 15.0

runtime=ray:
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
  deadline_seconds: 120.0
  max_failures: 5
  watchdog_seconds: 60.0
  log_inserts: true

growth:
  enabled: false
  stage: null
  base: {}
  cores: null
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
  interval: 1000
  time_fraction: null
  elo: false
  strength_fraction: 0.0
  compared_simulations: 0
  training_simulations: null
  games: 100
  num_simulations: null
  graph_simulations: 0
  play_leaves: null
  opponents: [random]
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

removed:
  selfplay.exploration: 0.0
