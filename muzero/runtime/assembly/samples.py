"""Decides which searches consider all actions and which sample a subset."""

from collections.abc import Callable
from dataclasses import replace

from mcts import Model, SearchSettings
from muzero.config.schema import SearchConfig
from muzero.envs.base import EnvSpec
from muzero.inference.slots import EveryAction, SampledActions, Slots

DEFAULT_SAMPLES = 20
"""Default number of actions sampled per node for multi-discrete and continuous actions."""


def with_samples(spec: EnvSpec, search: SearchConfig) -> EnvSpec:
    """Returns `spec` with the number of actions to sample per node, if the search samples."""
    number = search.num_sampled_actions
    if number is None:
        number = DEFAULT_SAMPLES if spec.actions.is_row else 0
    return spec if number == 0 else replace(spec, actions=spec.actions.sampled(number))


def num_samples(spec: EnvSpec, *, trains: bool) -> int:
    """Returns the number of actions sampled per node; 0 if the search considers all.

    Discrete actions are sampled only in training, if at all. Evaluation considers all of them.
    """
    return spec.actions.num_samples if trains or spec.actions.is_row else 0


def with_known_depth(settings: SearchSettings, spec: EnvSpec) -> SearchSettings:
    """Sets `max_depth=1` if the search has only one simulation per sampled continuous action."""
    width = min(settings.max_num_considered_actions, spec.actions.num_samples)
    is_one_step = settings.kind == "gumbel" and settings.num_simulations <= width
    is_continuous = spec.actions.num_coordinates > 0
    return replace(settings, max_depth=1) if is_one_step and is_continuous else settings


def slots_maker(
    spec: EnvSpec,
    search: SearchConfig,
    settings: SearchSettings,
    batch_size: int,
    *,
    trains: bool,
) -> Callable[[Model], Slots]:
    """Returns a function that builds the candidate-to-action mapping for a model."""
    if num_samples(spec, trains=trains) == 0:
        return EveryAction

    def make_slots(model: Model) -> Slots:
        return SampledActions(
            model,
            spec.actions,
            spec.num_actions,
            wide_share=search.wide_sample_share,
            batch_size=batch_size,
            num_simulations=settings.num_simulations,
            num_threads=search.num_threads,
            max_depth=settings.max_depth,
            with_mode=search.evaluates_mode and not trains,
        )

    return make_slots
