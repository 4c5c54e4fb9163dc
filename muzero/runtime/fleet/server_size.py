"""The size of an inference server's latent cache, which the memory estimate needs without Ray."""

from typing import NamedTuple

from mcts.pipeline import split_rows
from muzero.config.runtime import RayRuntimeConfig
from muzero.config.schema import Config
from muzero.runtime.fleet.models import GROUPS

SPARE_WORKERS = 1
"""A restarted worker may attach to a server before its predecessor's channel is released."""


class ClientSize(NamedTuple):
    """The trees that a server reserves for each client, and their nodes."""

    num_trees: int
    num_nodes: int


def client_size(config: Config) -> ClientSize:
    """Returns the size that suits both a group of games and a batch of reanalyze."""
    usual = config.search.num_simulations
    trees = split_rows(config.selfplay.num_games)  # of the larger group
    simulations = config.selfplay.num_simulations or usual
    if config.reanalyze.takes_leases:
        trees = max(trees, config.reanalyze.batch_size)
        simulations = max(simulations, config.reanalyze.num_simulations or usual)
    return ClientSize(trees, simulations + 1)


def num_clients(config: Config, num_workers: int) -> int:
    """Returns the clients of one server in a fleet of `num_workers` search workers."""
    assert isinstance(config.runtime, RayRuntimeConfig)
    workers = -(-num_workers // config.runtime.num_inference_servers) + SPARE_WORKERS
    return workers * (GROUPS + config.reanalyze.takes_leases)
