"""Estimates and checks the memory of a run before it is allocated."""

import math
from dataclasses import dataclass, replace
from typing import NamedTuple

import numpy as np
import torch

from mcts.layout import make_layout
from muzero.config.runtime import RayRuntimeConfig
from muzero.config.schema import Config
from muzero.host.machine import available_memory, usable_cores
from muzero.network.base import MuZeroNetwork
from muzero.network.changes.base import ChangesNetwork
from muzero.replay.imagined import BATCHES_KEPT, imagined_dtype
from muzero.replay.storage import bytes_per_row, policy_format
from muzero.replay.sum_tree import bytes_for
from muzero.runtime.assembly.components import Builder
from muzero.runtime.assembly.samples import num_samples
from muzero.runtime.fleet.messages import SAVED_WORKERS
from muzero.runtime.hardware import hardware_of, num_workers, searching_gpus
from muzero.runtime.periodic_evaluation.evaluator import MAX_ROWS
from muzero.selfplay.openings import Openings

GIGABYTE = 1e9
PROCESS_BYTES = 450_000_000
"""Python with PyTorch for CPUs, Numba and the kernels."""
RAY_BYTES = 500_000_000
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
    trees: int
    """Their trees and weights."""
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


def memory_need(builder: Builder) -> MemoryNeed:
    """Returns the memory that a run needs, apart from its environments' own."""
    config = builder.config
    runtime = config.runtime
    network = builder.network()
    workers = num_workers(config)
    weights = 4 * network.num_parameters()

    def search(rows: int, simulations: int | None) -> _Search:
        nodes = 1 + (simulations or config.search.num_simulations)
        stored = nodes if config.search.dynamics == "learned" else 1
        actions = num_samples(builder.spec, trains=True) or builder.spec.num_actions
        trees = 4 * rows * make_layout(nodes, actions)[1] + 2 * weights
        return _Search(4 * rows * stored * math.prod(network.latent_shape), trees)

    searches = [search(config.selfplay.num_games, config.selfplay.num_simulations)]
    if config.reanalyze.fresh_fraction > 0.0:
        searches.append(search(config.reanalyze.batch_size, config.reanalyze.num_simulations))
    evaluates = config.evaluation.games > 0
    evaluation = search(min(config.evaluation.games, MAX_ROWS), config.evaluation.num_simulations)

    replay = replay_bytes(builder)
    games = _game_bytes(builder)
    saved = replay * config.replay.save_with_checkpoint + games * min(workers, SAVED_WORKERS)
    latents = workers * sum(each.latents for each in searches)
    processes = PROCESS_BYTES * config.learner.replicas
    if isinstance(runtime, RayRuntimeConfig):
        servers = runtime.num_inference_servers * (runtime.inference == "central")
        others = 1 + workers + evaluates + servers + runtime.num_replay_shards / 2
        processes += RAY_BYTES + int(PROCESS_BYTES * others)
        saved *= 2  # it also passes through the object store
        latents *= 2 if servers else 1  # workers keep a model for when their server is lost
    elif runtime.overlap:
        processes += PROCESS_BYTES * (1 + evaluates)
    return MemoryNeed(
        replay=replay,
        games=workers * games,
        checkpoint=saved,
        latents=latents,
        trees=workers * sum(each.trees for each in searches),
        evaluation=evaluates * sum(evaluation),
        learner=WEIGHT_COPIES * weights * config.learner.replicas + _batch_bytes(builder, network),
        processes=processes,
    )


def replay_bytes(builder: Builder) -> int:
    """Returns the size of the replay buffer, with its priorities and reanalyzed positions."""
    config = builder.config
    spec = builder.spec
    capacity = config.replay.capacity
    size = capacity * (bytes_per_row(spec, config.replay.max_policy_actions) + 1)
    if config.reanalyze.imagines and spec.entities is not None:
        positions = BATCHES_KEPT * config.learner.batch_size * config.reanalyze.imagined_per_sample
        shards = getattr(config.runtime, "num_replay_shards", 1)
        size += shards * positions * imagined_dtype(spec.entities, spec.num_actions).itemsize
    return size + bytes_for(capacity)


def replay_copies(config: Config) -> int:
    """Returns how many times the replay buffer is in memory while a checkpoint is saved."""
    return 1 + config.replay.save_with_checkpoint * (2 if config.runtime.kind == "ray" else 1)


def _game_bytes(builder: Builder) -> int:
    """Returns the size of one worker's `Recorder`."""
    config = builder.config
    spec = builder.spec
    sparse = config.replay.max_policy_actions
    masks = 0 if policy_format(spec, sparse).is_sparse else spec.num_actions
    before = max(spec.num_stacked_frames - 1, Openings.most_moves(config.selfplay))
    length = before + config.selfplay.segment_length + config.segment_tail + 1
    return config.selfplay.num_games * length * (bytes_per_row(spec, sparse) + masks)


def _batch_bytes(builder: Builder, network: MuZeroNetwork) -> int:
    """Returns the size of a learner step's inputs and activations."""
    config = builder.config
    spec = builder.spec
    unrolled = 1 + config.learner.num_unroll_steps
    inputs = 4 * unrolled * (math.prod(spec.observation_shape) + 2 * spec.num_actions)
    if isinstance(network, ChangesNetwork):
        passes = unrolled + config.reanalyze.imagines * config.reanalyze.imagined_per_sample
        activations = passes * (
            _saved_bytes(builder, network, 3) - _saved_bytes(builder, network, 2)
        )
    else:
        layers = 4 * (1 + getattr(config.network, "num_blocks", 1))
        activations = 4 * unrolled * layers * math.prod(network.latent_shape)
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


def check_memory(builder: Builder) -> MemoryNeed:
    """Returns the memory that a run needs, after checking that this machine has its part.

    Raises:
        ValueError: It exceeds `runtime.memory_limit_gb`, or this machine's free memory.
    """
    config = builder.config
    if getattr(config.runtime, "address", None) is None:  # it may have been planned for others
        cores = min(config.runtime.cores or usable_cores(), usable_cores())
        config = replace(config, runtime=replace(config.runtime, cores=cores, gpus=None))
    need = memory_need(replace(builder, config=config))
    limit = config.runtime.memory_limit_gb
    allowed = available_memory() if limit is None else int(limit * GIGABYTE)
    if getattr(config.runtime, "address", None):  # the other roles may run on any node
        here = need.replay + need.checkpoint + need.evaluation
    elif limit is None:
        on_gpus = need.learner * bool(hardware_of(config).gpus)
        on_gpus += need.latents * bool(searching_gpus(config))
        here = need.total - on_gpus + need.processes - PROCESS_BYTES  # this process exists
    else:
        here = need.total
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
