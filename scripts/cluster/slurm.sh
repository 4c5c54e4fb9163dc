#!/bin/bash
# Starts Ray on every node of a SLURM job, and the trainer on the first. See docs/scaling.md.
#
#   sbatch --nodes=4 scripts/cluster/slurm.sh experiment=connect_four_latent
#   sbatch --nodes=4 scripts/cluster/slurm.sh resume=runs/connect_four/RUN
#
# Submit it from a directory that all nodes share and that contains `.venv`. Runs are written there.
#SBATCH --job-name=muzero
#SBATCH --nodes=2
#SBATCH --ntasks-per-node=1
#SBATCH --cpus-per-task=32
#SBATCH --exclusive
#SBATCH --time=24:00:00
#SBATCH --output=muzero-%j.log
# Ten minutes before the end the trainer is asked to save and stop.
#SBATCH --signal=B:TERM@600

set -euo pipefail

if [ "$#" -eq 0 ]; then
    echo "usage: sbatch --nodes=N $0 experiment=NAME [setting=value ...]" >&2
    exit 2
fi
cd "$SLURM_SUBMIT_DIR"
source .venv/bin/activate

export OMP_NUM_THREADS=1 # parallelism comes from the search workers
ulimit -n "$(ulimit -Hn)"

# Without a token, anyone on the network could run code in this job. Each job gets a new one, which is passed
# through the environment: command lines are visible to other users.
RAY_AUTH_TOKEN=$(od -An -N32 -tx1 /dev/urandom | tr -d ' \n')
export RAY_AUTH_TOKEN RAY_AUTH_MODE=token
export SLURM_EXPORT_ENV=ALL # srun would otherwise follow `sbatch --export=NONE`

# Even with --disable-usage-stats, a head reports its start to Ray's server unless the URL is invalid, and asks
# cloud metadata addresses for its provider unless this file exists.
export RAY_USAGE_STATS_REPORT_URL=off
touch ~/ray_bootstrap_config.yaml

mapfile -t nodes < <(scontrol show hostnames "$SLURM_JOB_NODELIST")
head=${nodes[0]}
# Some machines print several addresses; use the first.
head_ip=$(srun --overlap --nodes=1 --ntasks=1 --nodelist="$head" hostname --ip-address | awk '{print $1}')
port=$((20000 + SLURM_JOB_ID % 20000)) # avoids collisions between jobs on one node
address="$head_ip:$port"
started=()

stop_ray() {
    if [ "${#started[@]}" -gt 0 ]; then
        kill "${started[@]}" 2>/dev/null || true
        wait "${started[@]}" 2>/dev/null || true
    fi
}
trap stop_ray EXIT

srun --overlap --nodes=1 --ntasks=1 --nodelist="$head" \
    ray start --head --node-ip-address="$head_ip" --port="$port" --num-cpus="$SLURM_CPUS_PER_TASK" \
    --include-dashboard=false --disable-usage-stats --block &
started+=("$!")

# `ray status` fails until the head answers.
for _ in $(seq 60); do
    if ray status --address "$address" >/dev/null 2>&1; then
        break
    fi
    sleep 2
done
ray status --address "$address"

if [ "${#nodes[@]}" -gt 1 ]; then
    others=$(IFS=,; echo "${nodes[*]:1}")
    count=$((${#nodes[@]} - 1))
    srun --overlap --nodes="$count" --ntasks="$count" --nodelist="$others" \
        ray start --address="$address" --num-cpus="$SLURM_CPUS_PER_TASK" --disable-usage-stats --block &
    started+=("$!")
fi

# The trainer counts the cluster once, to plan its sizes and roles, so every node must have joined.
joined() {
    ray status --address "$address" |
        awk '/^[A-Z]/ {is_up = /^(Active|Idle):/} is_up && $1 ~ /^[0-9]+$/ {count += $1} END {print count + 0}'
}
deadline=$((SECONDS + ${JOIN_SECONDS:-600}))
until [ "$(joined)" -ge "${#nodes[@]}" ]; do
    if [ "$SECONDS" -ge "$deadline" ]; then
        echo "only $(joined) of ${#nodes[@]} nodes have joined Ray; see the errors above, or raise JOIN_SECONDS" >&2
        exit 1
    fi
    sleep 0.5
done

# SLURM signals only this script, so forward the signal and wait for the trainer to save.
runtime=(runtime=ray)
if [[ " $* " == *" resume="* ]]; then
    runtime=() # a resumed run keeps its saved runtime; only the address is new
fi
trainer=""
stop_requested=""
trap 'stop_requested=1; [ -z "$trainer" ] || kill -TERM "$trainer" 2>/dev/null || true' TERM INT
muzero-train "$@" "${runtime[@]}" runtime.address="$address" &
trainer=$!
if [ -n "$stop_requested" ]; then # the signal arrived before the trainer had started
    kill -TERM "$trainer" 2>/dev/null || true
fi
while kill -0 "$trainer" 2>/dev/null; do # a signal ends `wait` before the trainer has ended
    wait "$trainer" || true
done
wait "$trainer" # returns the trainer's saved status, whereas an interrupted `wait` has the signal's
