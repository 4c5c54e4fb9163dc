# muzero-train experiment=connect_four_latent learner.compile=true seed=1
seed: 1
env:
  kind: open_spiel
  name: connect_four
  num_stacked_frames: 1
  max_episode_steps: null
  game: connect_four
  parameters: {}
  turn_order: auto
  frame_shape: null
  encoding: tensor
network:
  kind: resnet
  value_support_max: null
  value_support_size: null
  reward_support_max: null
  reward_support_size: null
  support_transform: null
  projection_size: 0
  turn_head: null
  num_chance_codes: 0
  num_channels: 32
  num_blocks: 4
  num_dynamics_blocks: 1
  downsample: 1
  head_channels: 8
  head_hidden_size: 64
  norm: batch
search:
  kind: gumbel
  num_simulations: 48
  dynamics: learned
  max_depth: null
  normalization: bounds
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
  value_scale: 0.2
  maxvisit_init: 50.0
  use_mixed_value: true
  root_value: mean
  num_threads: 1
  pipelined: false
  bfloat16: null
  cuda_graph: true
selfplay:
  num_games: 256
  num_simulations: null
  progressive_simulations: []
  progressive_steps: []
  full_search_fraction: 1.0
  fast_simulations: null
  reuse_subtree: false
  temperatures:
  - 1.0
  temperature_steps: []
  temperature_drop_move: null
  opening_fraction: 0.3
  max_opening_moves: 28
  fork_fraction: 0.4
  max_fork_moves: 16
  segment_length: 200
  weights_interval: 1
replay:
  capacity: 600000
  min_size: 20000
  samples_per_insert: 2.0
  error_buffer: null
  prioritized: false
  priority_exponent: 1.0
  importance_exponent: 1.0
  use_symmetries: true
  max_times_sampled: null
  max_behaviour_age: null
  initial_priority: error
  save_with_checkpoint: true
targets:
  discount: 0.99
  td_steps: 42
  td_lambda: 0.97
  bootstrap: search
learner:
  num_steps: 60000
  batch_size: 256
  num_unroll_steps: 4
  optimizer: adam
  learning_rate: 0.002
  schedule: cosine
  warmup_steps: 300
  final_learning_rate_fraction: 0.0
  decay_steps: 100000
  decay_rate: 0.1
  weight_decay: 0.0001
  max_gradient_norm: 5.0
  value_loss_weight: 1.0
  reward_loss_weight: 1.0
  policy_loss_weight: 1.0
  consistency_loss_weight: 0.0
  turn_loss_weight: 1.0
  afterstate_value_loss_weight: 0.25
  chance_loss_weight: 1.0
  commitment_loss_weight: 0.25
  target_network_interval: 100
  average_decay: 0.998
  bfloat16: null
  compile: true
  max_nonfinite_steps: 5
reanalyze:
  fresh_fraction: 0.0
  max_target_age: 1000
  batch_size: 256
  num_simulations: null
  max_share: 0.8
runtime:
  kind: local
  device: auto
  learner_threads: 1
  overlap: true
  checkpoint_interval: 1000
  checkpoints_kept: 3
  checkpoint_keep_interval: 5000
  log_interval: 100
  memory_limit_gb: null
gatekeeping:
  interval: 0
  games: 100
  threshold: 0.55
  num_simulations: null
  max_opening_moves: 4
evaluation:
  interval: 10000
  games: 50
  num_simulations: 128
  opponents:
  - rollout:1000
  max_opening_moves: 4
  min_distinct_games: null
  stop_early: false
  exhaustive: false
  max_episode_steps: null
logger:
  tensorboard: null
  wandb: false
  wandb_project: muzero
  wandb_mode: offline
  progress: auto
  progress_interval_seconds: 5.0
