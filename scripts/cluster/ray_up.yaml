# A Ray cluster on machines that are reachable by SSH. See docs/scaling.md.
#
#   RAY_AUTH_MODE=token ray get-auth-token --generate >/dev/null   # once: writes ~/.ray/auth_token
#   ray up scripts/cluster/ray_up.yaml
#   ray exec scripts/cluster/ray_up.yaml 'cd ~/muzero && muzero-train experiment=connect_four_latent runtime=ray runtime.address=auto'
#   ray down scripts/cluster/ray_up.yaml
#
# For a cloud, replace `provider` and list the machine types under `available_node_types`.
cluster_name: muzero

provider:
  type: local
  head_ip: 192.0.2.1           # also runs the learner and the replay buffer
  worker_ips: [192.0.2.2, 192.0.2.3]

auth:
  ssh_user: ubuntu
  ssh_private_key: ~/.ssh/id_ed25519

# The number of worker_ips. All of them are started.
max_workers: 2
upscaling_speed: 1.0
idle_timeout_minutes: 10

# Copies this checkout. Run `ray up` from its root.
file_mounts:
  "~/muzero": "."
  # Without a token, anyone on the network could run code on these machines.
  "~/.ray/auth_token": "~/.ray/auth_token"
rsync_exclude:
  - "**/.git"
  - "**/.venv"
  - "**/runs"

setup_commands:
  - chmod 600 ~/.ray/auth_token
  - python3 -m pip install --quiet "$HOME/muzero[cluster]"

head_start_ray_commands:
  - ray stop
  # One thread per process: parallelism comes from the search workers.
  # Even with --disable-usage-stats, a head reports its start to Ray's server unless the URL is invalid.
  - >-
    ulimit -n 65536; OMP_NUM_THREADS=1 RAY_USAGE_STATS_REPORT_URL=off
    RAY_AUTH_MODE=token ray start --head --port=6379 --include-dashboard=false --disable-usage-stats
    --autoscaling-config=~/ray_bootstrap_config.yaml

worker_start_ray_commands:
  - ray stop
  - ulimit -n 65536; OMP_NUM_THREADS=1 RAY_AUTH_MODE=token ray start --address=$RAY_HEAD_IP:6379 --disable-usage-stats
