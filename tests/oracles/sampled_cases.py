"""Helpers for the tests of sampled actions."""

import numpy as np

from mcts import ModelOutput, Search, draw_noise, run
from mcts.counter_random import draw_keys
from mcts.sampled import SampledModel
from mcts.sampling import Samples
from mcts.threads import RowThreads


def draw(sampler, parameters, keys, legal=None, *, node=0, threads=None, dtype=np.float64):
    """Sample one node per row and return its actions, log weights and slot logits."""
    rows = np.arange(len(parameters), dtype=np.int32)
    samples = Samples(sampler, batch_size=len(keys), num_nodes=node + 1, dtype=dtype)
    samples.keys = keys
    samples.actions.fill(-99)  # simulates stale data from an earlier search
    samples.log_weights.fill(7.0)
    logits = np.full((len(rows), sampler.num_samples), 7.0, dtype)
    sampler.draw(
        threads or RowThreads(1),
        samples,
        rows,
        np.full(len(rows), node, np.int32),
        np.ascontiguousarray(parameters, dtype),
        legal,
        logits,
    )
    return samples.actions[rows, node], samples.log_weights[rows, node], logits


def keys_of(seed, num_rows):
    return draw_keys(np.random.default_rng(seed), num_rows)


def spread(actions, weights, num_actions):
    """Sum the slot weights by action, giving `[B, A]`."""
    table = np.zeros((len(actions), num_actions))
    np.add.at(table, (np.arange(len(actions))[:, None], actions[..., 0]), weights)
    return table


def search_sampled(
    search_settings, model, sampler, root, keys, legal=None, noise_seed=None, *, dtype=np.float64,
    num_threads=1, **options,
):  # fmt: skip
    """Run a complete search. The model's root states must already be set up."""
    size = {"batch_size": len(root.value), "dtype": dtype, "num_threads": num_threads}
    size["min_rows_per_thread"] = 1
    num_nodes = search_settings.num_simulations + 1
    sampled = SampledModel(model, sampler, num_nodes=num_nodes, **size)
    search = Search(search_settings, num_actions=sampler.num_samples, **size)
    roots, slots = sampled.roots(root, keys, legal)
    noise = None
    if noise_seed is not None:
        noise = draw_noise(search_settings, slots, np.random.default_rng(noise_seed), dtype)
    return sampled, search, run(search, sampled, roots, slots, noise, **options)


def by_action(sampled, per_slot, num_actions):
    """Scatter per-slot values `[B, K]` to their actions, giving `[B, A]`."""
    table = np.zeros((len(per_slot), num_actions), per_slot.dtype)
    np.add.at(
        table,
        (np.arange(len(per_slot))[:, None], sampled.actions[:, 0]),
        np.where(sampled.is_sampled[:, 0], per_slot, 0),
    )
    return table


class Indifferent:
    """Model with reward 0, value 0 and the same policy everywhere."""

    def __init__(self, policy):
        self.policy = policy

    def recurrent(self, selection):
        zeros = np.zeros(len(selection.row))
        return ModelOutput(zeros, zeros + 1, np.tile(self.policy, (len(zeros), 1)), zeros)
