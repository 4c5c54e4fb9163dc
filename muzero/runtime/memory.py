"""Estimates and checks the memory of a run before it is allocated."""

import logging
import math
from dataclasses import dataclass, replace
from typing import NamedTuple

import numpy as np
import torch

from mcts.layout import make_layout
from muzero.config.runtime import RayRuntimeConfig
from muzero.config.schema import Config
from muzero.envs.base import EnvSpec
from muzero.host.machine import available_memory, usable_cores
from muzero.layouts.base import Layout
from muzero.network.base import MuZeroNetwork
from muzero.network.changes.base import ChangesNetwork
from muzero.replay.imagined import BATCHES_KEPT, imagined_dtype
from muzero.replay.storage import bytes_per_row, policy_format
from muzero.replay.sum_tree import bytes_for
from muzero.runtime.assembly.components import Builder
from muzero.runtime.assembly.devices import free_gpu_memory
from muzero.runtime.assembly.samples import num_samples
from muzero.runtime.fleet.gpus import plan_gpus
from muzero.runtime.fleet.messages import SAVED_WORKERS
from muzero.runtime.fleet.server_size import client_size, num_clients
from muzero.runtime.hardware import hardware_of, num_workers, searching_gpus
from muzero.runtime.periodic_evaluation.evaluator import MAX_ROWS
from muzero.selfplay.openings import Openings

logger = logging.getLogger(__name__)

GIGABYTE = 1e9
PROCESS_BYTES = 450_000_000
"""Python with PyTorch for CPUs, Numba and the kernels."""
RAY_BYTES = 500_000_000
CONTEXT_BYTES = 500_000_000
CUDA_HOST_BYTES = 600_000_000
"""Estimates of what CUDA takes for each process, on the GPU and on the host."""
EMULATOR_BYTES = 1_000_000
WEIGHT_COPIES = 8
"""Gradients, optimizer state, averages, the target network, and what is published or saved."""


@dataclass(frozen=True, slots=True, kw_only=True)
class MemoryNeed:
    """Sizes in bytes, summed over all processes."""

    replay: int
    """Replay buffer, priorities and reanalyzed positions."""
    games: int
    """Unfinished games."""
    checkpoint: int
    """The copies of those two that a checkpoint holds until it is written."""
    latents: int
    """Latent caches of the self-play and reanalyze searches."""
    served: int = 0
    """The part of `latents` that inference servers hold."""
    trees: int
    """The searches' trees and weights."""
    evaluation: int
    learner: int
    """Weights, optimizer and activations."""
    processes: int
    """Interpreters and libraries."""

    @property
    def total(self) -> int:
        """Size of all arrays, which leaves out `processes`."""
        searches = self.latents + self.trees + self.evaluation
        return self.replay + self.games + self.checkpoint + searches + self.learner

    def __str__(self) -> str:
        parts = {
            "replay": self.replay,
            "unfinished games": self.games,
            "checkpoint copies": self.checkpoint,
            "searches": self.latents + self.trees,
            "evaluation": self.evaluation,
            "learner": self.learner,
            "processes": self.processes,
        }
        listed = ", ".join(f"{name} {size / GIGABYTE:.2f}" for name, size in parts.items())
        return f"{sum(parts.values()) / GIGABYTE:.1f} GB ({listed})"


class _Search(NamedTuple):
    latents: int
    trees: int


class Footprint(NamedTuple):
    """What the estimate needs of the task and the network. Sizes are in bytes."""

    spec: EnvSpec
    weights: int
    latent: int
    activations: int | None
    """Of one evaluation of a `ChangesNetwork`; None for other networks."""

    @classmethod
    def of(cls, builder: Builder) -> "Footprint":
        """Builds the network, and measures it."""
        network = builder.network()
        activations = None
        if isinstance(network, ChangesNetwork):
            activations = _saved_bytes(builder, network, 3) - _saved_bytes(builder, network, 2)
        latent = 4 * math.prod(network.latent_shape)
        return cls(builder.spec, 4 * network.num_parameters(), latent, activations)


def memory_need(builder: Builder) -> MemoryNeed:
    """Returns the memory that a run needs, apart from its environments' own."""
    return estimate(builder.config, Footprint.of(builder))


def estimate(config: Config, footprint: Footprint) -> MemoryNeed:
    """Returns `memory_need` for a network that has already been measured."""
    runtime = config.runtime
    spec = footprint.spec
    workers = num_workers(config)

    def search(rows: int, simulations: int | None) -> _Search:
        nodes = 1 + (simulations or config.search.num_simulations)
        stored = nodes if config.search.dynamics == "learned" else 1
        actions = num_samples(spec, trains=True) or spec.num_actions
        trees = 4 * rows * make_layout(nodes, actions)[1] + 2 * footprint.weights
        return _Search(rows * stored * footprint.latent, trees)

    searches = [search(config.selfplay.num_games, config.selfplay.num_simulations)]
    if config.reanalyze.fresh_fraction > 0.0:
        searches.append(search(config.reanalyze.batch_size, config.reanalyze.num_simulations))
    evaluates = config.evaluation.games > 0
    evaluation = search(min(config.evaluation.games, MAX_ROWS), config.evaluation.num_simulations)

    replay = _replay_bytes(config, spec)
    games = _game_bytes(config, spec)
    saved = replay * config.replay.save_with_checkpoint + games * min(workers, SAVED_WORKERS)
    served = 0
    processes = PROCESS_BYTES * config.learner.replicas
    if isinstance(runtime, RayRuntimeConfig):
        servers = _num_servers(config)
        others = 1 + workers + evaluates + servers + runtime.num_replay_shards / 2
        processes += RAY_BYTES + int(PROCESS_BYTES * others)
        saved *= 2  # it also passes through the object store
        nodes = num_clients(config, workers) * math.prod(client_size(config))
        served = servers * nodes * footprint.latent
    elif runtime.overlap:
        processes += PROCESS_BYTES * (1 + evaluates)
    weights = WEIGHT_COPIES * footprint.weights * config.learner.replicas
    return MemoryNeed(
        replay=replay,
        games=workers * games,
        checkpoint=saved,
        # With servers, workers keep a model for when theirs is lost.
        latents=served + workers * sum(each.latents for each in searches),
        served=served,
        trees=workers * sum(each.trees for each in searches),
        evaluation=evaluates * sum(evaluation),
        learner=weights + _batch_bytes(config, footprint),
        processes=processes,
    )


def _num_servers(config: Config) -> int:
    runtime = config.runtime
    if isinstance(runtime, RayRuntimeConfig) and runtime.inference == "central":
        return runtime.num_inference_servers
    return 0


def replay_bytes(builder: Builder) -> int:
    """Returns the size of the replay buffer, with its priorities and reanalyzed positions."""
    return _replay_bytes(builder.config, builder.spec)


def _replay_bytes(config: Config, spec: EnvSpec) -> int:
    capacity = config.replay.capacity
    size = capacity * (bytes_per_row(spec, config.replay.max_policy_actions) + 1)
    if config.reanalyze.imagines and isinstance(spec.state_layout, Layout):
        positions = BATCHES_KEPT * config.learner.batch_size * config.reanalyze.imagined_per_sample
        shards = getattr(config.runtime, "num_replay_shards", 1)
        size += shards * positions * imagined_dtype(spec.state_layout, spec.num_actions).itemsize
    return size + bytes_for(capacity)


def replay_copies(config: Config) -> int:
    """Returns how many times the replay buffer is in memory while a checkpoint is saved."""
    return 1 + config.replay.save_with_checkpoint * (2 if config.runtime.kind == "ray" else 1)


def _game_bytes(config: Config, spec: EnvSpec) -> int:
    """Returns the size of one worker's `Recorder`."""
    sparse = config.replay.max_policy_actions
    masks = 0 if policy_format(spec, sparse).is_sparse else spec.num_actions
    before = max(spec.num_stacked_frames - 1, Openings.most_moves(config.selfplay))
    length = before + config.selfplay.segment_length + config.segment_tail + 1
    return config.selfplay.num_games * length * (bytes_per_row(spec, sparse) + masks)


def _batch_bytes(config: Config, footprint: Footprint) -> int:
    """Returns the size of a learner step's inputs and activations."""
    spec = footprint.spec
    unrolled = 1 + config.learner.num_unroll_steps
    inputs = 4 * unrolled * (math.prod(spec.observation_shape) + 2 * spec.num_actions)
    if footprint.activations is not None:
        passes = unrolled + config.reanalyze.imagines * config.reanalyze.imagined_per_sample
        activations = passes * footprint.activations
    else:
        layers = 4 * (1 + getattr(config.network, "num_blocks", 1))
        activations = unrolled * layers * footprint.latent
    return config.learner.batch_size * (inputs + activations)


def _saved_bytes(builder: Builder, network: MuZeroNetwork, batch_size: int) -> int:
    """Returns what autograd keeps of the evaluation of a batch."""
    sizes = {}

    def note(tensor: torch.Tensor) -> torch.Tensor:
        sizes[tensor.untyped_storage().data_ptr()] = tensor.untyped_storage().nbytes()
        return tensor.detach()

    spec = builder.spec
    observation = torch.from_numpy(
        np.zeros((batch_size, *spec.observation_shape), spec.frame_dtype)
    )
    with torch.autograd.graph.saved_tensors_hooks(note, lambda tensor: tensor):
        network.initial_inference(observation)
    return sum(sizes.values())


def on_this_machine(config: Config) -> Config:
    """Returns the config with the hardware that is present; it may have been planned for other."""
    if getattr(config.runtime, "address", None) is not None:
        return config
    cores = min(config.runtime.cores or usable_cores(), usable_cores())
    return replace(config, runtime=replace(config.runtime, cores=cores, gpus=None))


def host_bytes(config: Config, need: MemoryNeed) -> int:
    """Returns the part of `need` that counts against `Room.host`."""
    if getattr(config.runtime, "address", None):  # the other roles may run on any node
        return need.replay + need.checkpoint + need.evaluation
    if config.runtime.memory_limit_gb is not None:
        return need.total
    on_gpus = need.learner * bool(hardware_of(config).gpus)
    on_gpus += (need.served or need.latents) * bool(searching_gpus(config))
    return need.total - on_gpus + need.processes - PROCESS_BYTES  # this process exists


def gpu_bytes(config: Config, need: MemoryNeed) -> int:
    """Returns what the fullest GPU holds, with the CUDA contexts of the run's processes."""
    replicas = config.learner.replicas
    learner = need.learner // replicas + CONTEXT_BYTES
    if not searching_gpus(config):
        return learner
    learner += need.evaluation
    if config.runtime.kind == "local":
        return learner + need.latents + CONTEXT_BYTES * _num_gpu_searchers(config)

    count = _num_servers(config) or num_workers(config)
    each = (need.served or need.latents) // count + CONTEXT_BYTES
    learner += CONTEXT_BYTES * bool(config.evaluation.games)
    gpus = hardware_of(config).gpus
    if gpus <= replicas:
        return learner + count * each
    shares = plan_gpus(config, gpus)
    return max(learner, min(count, int(1 / (shares.server or shares.worker))) * each)


def _num_gpu_searchers(config: Config) -> int:
    """Returns the processes other than the learner's that search on a GPU."""
    if not searching_gpus(config) or not (config.runtime.kind == "ray" or config.runtime.overlap):
        return 0
    return (_num_servers(config) or num_workers(config)) + bool(config.evaluation.games)


class Room(NamedTuple):
    """The memory that a run may use, in bytes."""

    host: int
    gpu: int | None
    """Of the fullest GPU of the run. None without one, and on a cluster with unknown cards."""

    @classmethod
    def of(cls, config: Config) -> "Room":
        """Returns the free memory, or for the host `runtime.memory_limit_gb`."""
        limit = config.runtime.memory_limit_gb
        host = available_memory() if limit is None else int(limit * GIGABYTE)
        is_local = getattr(config.runtime, "address", None) is None
        gpus = hardware_of(config).gpus if is_local else 0
        if gpus == 0:
            return cls(host, None)

        # Ray may place a process on any GPU. A local run takes one for each replica.
        count = gpus if config.runtime.kind == "ray" else config.learner.replicas
        return cls(host, free_gpu_memory(config.runtime.device, count))

    def shortfall(self, config: Config, need: MemoryNeed, fraction: float) -> float:
        """Returns the bytes by which a plan exceeds this fraction of the room.

        It also counts emulators and CUDA's libraries, which vary too much to reject a run for.
        """
        host = host_bytes(config, need)
        if config.runtime.memory_limit_gb is None and not getattr(config.runtime, "address", None):
            if hardware_of(config).gpus:
                host += CUDA_HOST_BYTES * (config.learner.replicas + _num_gpu_searchers(config))
            if config.env.kind == "atari":
                host += EMULATOR_BYTES * num_workers(config) * config.selfplay.num_games
        missing = max(host - fraction * self.host, 0.0)
        if self.gpu is not None:
            missing += max(gpu_bytes(config, need) - fraction * self.gpu, 0.0)
        return missing

    def __str__(self) -> str:
        gpu = "" if self.gpu is None else f" and {self.gpu / GIGABYTE:.1f} GB on each GPU"
        return f"{self.host / GIGABYTE:.1f} GB of memory{gpu}"


def _check_gpu_memory(config: Config, need: MemoryNeed, free: int) -> None:
    needed = gpu_bytes(config, need)
    problem = (
        f"the run needs about {needed / GIGABYTE:.1f} GB on one GPU, which has "
        f"{free / GIGABYTE:.1f} GB free; lower learner.batch_size, reanalyze.batch_size or "
        "selfplay.num_games, set search.device=cpu, or leave a busy GPU out of "
        "CUDA_VISIBLE_DEVICES"
    )
    if needed > 2 * free:  # the estimate is for float32, and bfloat16 may halve it
        raise ValueError(problem)
    if needed > free:
        logger.warning("%s", problem)


def check_memory(builder: Builder) -> MemoryNeed:
    """Returns the memory that a run needs, after checking that this machine has its part.

    Raises:
        ValueError: It exceeds `runtime.memory_limit_gb`, or the free memory of the host or a GPU.
    """
    config = on_this_machine(builder.config)
    need = memory_need(replace(builder, config=config))
    limit = config.runtime.memory_limit_gb
    allowed, free_on_gpu = Room.of(config)
    if free_on_gpu is not None:
        _check_gpu_memory(config, need, free_on_gpu)
    here = host_bytes(config, need)
    if here <= allowed:
        return need

    per_position = need.replay / config.replay.capacity
    copies = replay_copies(config)
    fitting = int(config.replay.capacity - (here - allowed) / (copies * per_position))
    advice = f"replay.capacity to {fitting} or less"
    if fitting < 1:
        advice = "selfplay.num_games or search.num_simulations"
        advice += ", or runtime.num_workers" * (config.runtime.kind == "ray")
    source = "this machine has free"
    if limit is not None:
        source = f"runtime.memory_limit_gb={limit:g} allows"
    raise ValueError(
        f"replay.capacity={config.replay.capacity} takes {need.replay / GIGABYTE:.2f} GB "
        f"({per_position:.0f} bytes a position) and the whole run {need}, more than "
        f"the {allowed / GIGABYTE:.2f} GB that {source}; lower {advice}"
    )
