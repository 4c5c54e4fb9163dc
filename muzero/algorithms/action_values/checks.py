"""Checks of a run with `network.action_values`."""

from collections.abc import Iterator
from dataclasses import fields

from muzero.config.checks.model import Unused, possible_encoders
from muzero.config.checks.problem import Problem
from muzero.config.dependent import SUPPORTS
from muzero.config.networks import MLPConfig
from muzero.config.replay import ReanalyzeConfig
from muzero.config.schema import Config

LATENT_ONLY = (
    *("network.residual_dynamics", "network.entropy_bonus", "network.projection_size"),
    *("learner.value_loss", "learner.root_loss_weight", "learner.next_observations"),
    *("targets.bootstrap", "targets.td_lambda", "targets.correction", "targets.td_step_age"),
    *("targets.search_value_age", "targets.imitation_weight", "search.root_value"),
    "env.stochastic",
    *(f"network.{name}" for name in SUPPORTS),
    *(f"reanalyze.{each.name}" for each in fields(ReanalyzeConfig)),
)
"""Settings that action values ignore."""


def problems(config: Config) -> Iterator[Problem]:
    """Yields the settings that need the latent model, each with the value that does not."""
    for name, value, needed in (
        ("learner.num_unroll_steps", config.learner.num_unroll_steps, config.targets.td_steps),
        ("targets.bootstrap", config.targets.bootstrap, "search"),
    ):
        if value != needed:
            yield Problem(
                name,
                f"is {value!r}, which network.action_values=true does not support",
                f"set it to {needed}, or use algorithm=latent",
            )


def unused(config: Config) -> Unused:
    """Yields the settings that have no effect, with the reason."""
    network = config.network
    yield LATENT_ONLY, "network.action_values is true"
    if getattr(network, "embedding_size", 0) > 0 and config.learner.novelty_bonus > 0.0:
        yield ("learner.novelty_bonus",), "network.embedding_size is above 0"
    if isinstance(network, MLPConfig):
        if network.memory == "none":
            yield ("network.latent_size",), "action values use it only for network.memory"
        if network.memory != "none" or possible_encoders(network).isdisjoint(("conv", "motion")):
            yield (
                ("network.norm",),
                "action values use it only in the conv and motion encoders, without network.memory",
            )
