# muzero-train env=atari env.game=breakout evaluation.games=0 replay.max_env_steps=100000 runtime.overlap=false seed=3
seed: 3
env:
  kind: atari
  name: breakout
  num_stacked_frames: 1
  max_episode_steps: 5000
  staggered: false
  seats: false
  interface: '{"spec": {"observation_shape": [488], "observation_dtype": "float32",
    "observation_scale": 1.0, "num_actions": 4, "action_choices": [], "action_coordinates":
    0, "action_factors": [], "chance_channels": [], "num_players": 1, "turn_order":
    "single", "return_bounds": null}, "board_game": {"sprites": {"avatar_colour":
    13125704, "avatar_box": {"shape": [2, 4], "dtype": "<f4", "data": "eNpjYJjmxMBg78zA0OAIxA57qlydptnJOPB96HB4vMjKAQB8WgmO"},
    "background": {"shape": [144], "dtype": "<f4", "data": "eNpjYICA2LX7bW97adnlPI+1W61lZgcSq9FbZfv51xFbEJsx6xyYnpPNas8+460dMfhPPIu9Qul6OwYiwZ03i+zYV723a/26jDhc8cpuriyX/Y0LrPZ6K9gI4rXa3Paz7x2wO/H8pu2kBc9tSyY/tz3let427f9j283Wd2wVpj23XT0RgTft2m0Hcv9DKXGLAANey3uJypZFBQ0W54MnWwDFzINWPDI/Eb/CfPaRQjOY+0Hqzff9tHg0QdzyFv8Ui2/aJpahOm2W9zNnWuq6T7JwbWkx533nZ6m/r9Jy49tFdizl6+1mPLSxuNzFbNlm3mL5J5jJ8kC2rcWiYBXL/p4FlkbPXlt2/821BNphvheo3qFivd3VrXwWNqFKlr33ZS3fqehYOrs/NC82jrUoartl2b3vtOX5tG1A+yQtQO5ZsXODna1Hh42COIt1Grel9YooHWtxCVfr0xPMrP8sWWRdN2+RtTd/obVs6V/rbecW2tm/nmI76cpKa8+/yla3T2dYhS0ItzorWmxVGOdrVRd7xmrhvtNWgZ8nW/08LW69bIW+LQCw0uai"}}},
    "task": {"layout": "sprites", "has_chance": false, "surprise_rate": 0.0, "num_frames":
    1, "has_path_rewards": false, "has_illegal_actions": false, "terminates": true,
    "always_terminates": false, "longest_episode": 0, "largest_reward": 0.0, "mean_reward":
    0.0, "largest_return": 0.0, "idle_reward": null, "game_length": 1.0, "branching_factor":
    0.0}, "probe_steps": 2048, "settings": {"env.num_stacked_frames": 1, "env.screen_size":
    84, "env.grayscale": true, "env.frame_skip": 4, "env.full_action_space": false,
    "env.clip_reward": true, "network.value_support_max": 32.0, "network.value_support_size":
    65, "network.reward_support_max": 2.0, "network.reward_support_size": 5, "network.support_transform":
    true}}'
  game: breakout
  frame_skip: 4
  repeat_action_probability: 0.0
  noop_max: 30
  sprites: true
  screen_size: 84
  grayscale: true
  episodic_life: true
  clip_reward: true
  full_action_space: false
  max_frames: 108000
network:
  kind: sprites
  encoder: auto
  transition: changes
  size: null
  value_support_max: 32.0
  value_support_size: 65
  reward_support_max: 2.0
  reward_support_size: 5
  support_transform: true
  projection_size: 0
  projection_norm: auto
  entropy_bonus: 0.0
  turn_head: null
  num_chance_codes: 0
  num_channels: 64
  head_hidden_size: 128
search:
  kind: gumbel
  num_simulations: 16
  dynamics: learned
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
  max_num_considered_actions: 6
  gumbel_scale: 1.0
  value_scale: 0.5
  maxvisit_init: 50.0
  use_mixed_value: true
  root_value: policy
  num_sampled_actions: null
  wide_sample_share: 0.25
  evaluates_mode: false
  revisit_cost: 0.5
  idle_reward: null
  num_threads: 1
  pipelined: false
  bfloat16: false
  backend: auto
  device: auto
  cuda_graph: true
selfplay:
  num_games: 8
  num_simulations: 4
  max_depth: 1
  progressive_simulations: []
  progressive_steps: []
  full_search_fraction: 1.0
  fast_simulations: null
  reuse_subtree: false
  temperatures:
  - 1.0
  temperature_steps: []
  temperature_drop_move: null
  opening_fraction: 0.0
  max_opening_moves: 0
  fork_fraction: 0.0
  max_fork_moves: 0
  exploration: 0.0
  epsilon: 0.0
  held_action_rate: 0.06
  segment_length: 32
  weights_interval: 16
replay:
  capacity: 151000
  min_size: 1000
  samples_per_insert: 1.1
  max_env_steps: 100000
  error_buffer: null
  prioritized: true
  priority_exponent: 1.0
  importance_exponent: 1.0
  final_importance_exponent: null
  use_symmetries: true
  max_times_sampled: null
  max_behaviour_age: null
  initial_priority: max
  save_with_checkpoint: true
targets:
  discount: 0.98
  td_steps: 8
  td_lambda: 0.8
  td_lambda_warmup: 0
  bootstrap: search
  correction: none
  td_step_age: null
  search_value_age: null
  search_value_start: 0
  imitation_weight: 0.0
learner:
  num_steps: 3675
  batch_size: 32
  num_unroll_steps: 1
  optimizer: muon
  learning_rate: 0.003
  schedule: cosine
  warmup_steps: 0
  final_learning_rate_fraction: 0.3
  decay_steps: 100000
  decay_rate: 0.1
  weight_decay: 0.2
  max_gradient_norm: 5.0
  value_loss: cross_entropy
  value_loss_weight: 3.0
  reward_loss_weight: 1.0
  policy_loss_weight: 0.1
  root_loss_weight: 1.0
  consistency_loss_weight: 0.0
  latent_loss_weight: 0.0
  legal_loss_weight: 4.0
  decay_transition: false
  ownership_loss_weight: 1.5
  next_observations: false
  action_gradient_weight: 0.0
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
  target_network_interval: 4
  average_decay: 0.95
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
  fresh_fraction: 1.0
  positions: imagined
  min_trust: 1.0
  recent_fraction: 0.3
  horizon: 8
  imagined_per_sample: 12
  max_depth: null
  temperature: 0.02
  imagined_lambda: 0.8
  imagined_epsilon: 0.2
  imagined_revisit_cost: 2.0
  max_target_age: 0
  batch_size: 512
  num_simulations: 4
  prior_weight: 0.5
  max_share: 0.8684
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
  learner_threads: 1
  overlap: false
  minutes: null
  checkpoint_interval: 1000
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
  interval: 919
  games: 16
  num_simulations: 8
  opponents: []
  engine_timeout_seconds: 60.0
  max_opening_moves: 0
  min_distinct_games: null
  noise: 0.0
  stop_early: false
  exhaustive: false
  max_episode_steps: 27000
  env_kwargs: {}
logger:
  tensorboard: null
  wandb: false
  wandb_project: muzero
  wandb_mode: offline
  progress: auto
  progress_interval_seconds: 5.0
