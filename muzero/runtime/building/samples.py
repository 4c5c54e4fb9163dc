"""Which searches look at all actions, and which at a sample of them."""

from collections.abc import Callable
from dataclasses import replace

from mcts import Model, SearchSettings
from muzero.config.schema import SearchConfig
from muzero.envs.base import EnvSpec
from muzero.inference.slots import EveryAction, SampledActions, Slots

DEFAULT_SAMPLES = 20
"""Actions that a search draws at a position where nobody can look at all."""


def with_samples(spec: EnvSpec, search: SearchConfig) -> EnvSpec:
    """`spec` with the number of actions that a search draws at a position, if it does not look at all."""
    number = search.num_sampled_actions
    if number is None:
        number = DEFAULT_SAMPLES if spec.actions.is_row else 0
    return spec if number == 0 else replace(spec, actions=spec.actions.sampled(number))


def num_samples(spec: EnvSpec, *, trains: bool) -> int:
    """Actions that a search draws at a position; 0 where it looks at all.

    Numbered actions are sampled in training alone, if at all: agents that play look at every one.
    """
    return spec.actions.num_samples if trains or spec.actions.is_row else 0


def with_known_depth(settings: SearchSettings, spec: EnvSpec) -> SearchSettings:
    """Sets `max_depth=1` if the search has only one simulation per sampled continuous action."""
    width = min(settings.max_num_considered_actions, spec.actions.num_samples)
    is_one_step = settings.kind == "gumbel" and settings.num_simulations <= width
    is_continuous = spec.actions.num_coordinates > 0
    return replace(settings, max_depth=1) if is_one_step and is_continuous else settings


def slots_maker(
    spec: EnvSpec, search: SearchConfig, settings: SearchSettings, batch_size: int, *, trains: bool
) -> Callable[[Model], Slots]:
    """What the slots of such a search stand for, given its model."""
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
        )

    return make_slots
