"""Estimates and checks the memory of a run's large arrays before they are allocated."""

import math
from dataclasses import dataclass

from muzero.host.machine import available_memory
from muzero.replay.storage import bytes_per_row
from muzero.replay.sum_tree import bytes_for
from muzero.runtime.assembly.components import Builder

GIGABYTE = 1e9


@dataclass(frozen=True, slots=True)
class MemoryNeed:
    """Sizes in bytes of the arrays that depend on the settings."""

    replay: int
    """Replay buffer and priorities."""
    latents: int
    """Latent caches of the self-play and reanalyze searches; in GPU memory if one is used."""

    @property
    def total(self) -> int:
        """Total size in bytes."""
        return self.replay + self.latents


def memory_need(builder: Builder) -> MemoryNeed:
    """Returns the memory that a run needs, without allocating it."""
    config = builder.config
    capacity = config.replay.capacity
    replay = capacity * (bytes_per_row(builder.spec) + 1) + bytes_for(capacity)
    nodes = config.selfplay.num_games
    if config.search.dynamics == "learned":  # a search with the rules stores no latents
        nodes *= 1 + (config.selfplay.num_simulations or config.search.num_simulations)
    if config.reanalyze.fresh_fraction > 0.0:
        nodes += config.reanalyze.batch_size * (
            1 + (config.reanalyze.num_simulations or config.search.num_simulations)
        )
    latents = 4 * nodes * math.prod(builder.network().latent_shape)
    return MemoryNeed(replay, latents)


def check_memory(builder: Builder) -> MemoryNeed:
    """Returns the memory that a run needs, after checking that it is available.

    Raises:
        ValueError: It exceeds `runtime.memory_limit_gb`, or this machine's free memory.
    """
    need = memory_need(builder)
    limit = builder.config.runtime.memory_limit_gb
    allowed = available_memory() if limit is None else int(limit * GIGABYTE)
    if need.total > allowed:
        per_position = need.replay / builder.config.replay.capacity
        fitting = int((allowed - need.latents) / per_position)
        advice = f"replay.capacity to {fitting} or less"
        if fitting < 1:  # the latents alone are too much
            advice = "selfplay.num_games or search.num_simulations"
        source = (
            "this machine has free"
            if limit is None
            else f"runtime.memory_limit_gb={limit:g} allows"
        )
        raise ValueError(
            f"replay.capacity={builder.config.replay.capacity} takes {need.replay / GIGABYTE:.2f} "
            "GB "
            f"({per_position:.0f} bytes a position) and the search's latents "
            f"{need.latents / GIGABYTE:.2f} GB, more than "
            f"the {allowed / GIGABYTE:.2f} GB that {source}; lower {advice}"
        )
    return need
