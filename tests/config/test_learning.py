"""Incompatible learning settings are rejected, with advice on how to fix them."""

from typing import Any

import pytest

from muzero.config.checks.effect import warnings
from muzero.config.runtime import RayRuntimeConfig
from tests.config.messages import problems
from tests.config.test_validate import make_config


@pytest.mark.parametrize(
    ("change", "message"),
    [
        (
            {"replay": {"max_env_steps": 1_000, "min_size": 2_000}},
            "replay.max_env_steps is 1000, but learning begins with replay.min_size=2000 positions",
        ),
        (
            {"replay": {"max_env_steps": 50_000, "max_times_sampled": 8}},
            "set max_times_sampled to null, or max_env_steps",
        ),
        (
            {"replay": {"max_env_steps": 50_000, "max_behaviour_age": 500}},
            "set max_behaviour_age to null, or max_env_steps",
        ),
        (
            {
                "replay": {
                    "prioritized": True,
                    "importance_exponent": 0.0,
                    "final_importance_exponent": 1.0,
                }
            },
            "raise that, such as to 0.4",
        ),
        (
            {"targets": {"correction": "retrace"}, "search": {"num_sampled_actions": 4}},
            "considers only sampled actions",
        ),
        (
            {
                "targets": {"correction": "vtrace"},
                "search": {"num_sampled_actions": 4},
                "reanalyze": {"fresh_fraction": 0.5},
            },
            "would be left out of returns; set correction to none",
        ),
        (
            {
                "reanalyze": {"fresh_fraction": 1.0, "positions": "sampled"},
                "gatekeeping": {"interval": 100},
            },
            "only weights that have won a match may make targets",
        ),
    ],
    ids=str,
)
def test_incompatible_settings_are_rejected(change: dict[str, Any], message: str) -> None:
    found = problems(make_config(**change))
    assert len(found) == 1 and message in found[0]


def test_longest_segment_must_fit_in_every_shard() -> None:
    """A segment includes its context and the final state of a truncated episode."""
    sizes = {"selfplay": {"segment_length": 20}, "learner": {"num_unroll_steps": 3}}
    config = make_config(**sizes, targets={"td_steps": 6}, replay={"capacity": 29, "min_size": 1})
    assert "capacity is 29, but one segment may take 30" in problems(config)[0]
    config.replay.capacity = 30
    assert problems(config) == []
    config.runtime = RayRuntimeConfig(num_replay_shards=4)
    assert "shared by runtime.num_replay_shards=4" in problems(config)[0]
    config.replay.capacity = 120
    assert problems(config) == []


def test_sampled_reanalyze_is_accepted_with_ray() -> None:
    config = make_config(reanalyze={"fresh_fraction": 1.0, "positions": "sampled"})
    assert problems(config) == []
    config.runtime = RayRuntimeConfig()
    assert problems(config) == []


def test_unreachable_fresh_fraction_warns_with_the_achievable_one() -> None:
    """As in EfficientZero, a step plays 1 position and refreshes 4: 5,000 of 100,000 are fresh."""
    config = make_config(
        reanalyze={"fresh_fraction": 0.8},
        replay={"capacity": 200_000, "samples_per_insert": 256.0},
        selfplay={"num_games": 4},
        learner={"num_steps": 98_000},
    )
    matching = [line for line in warnings(config) if "out of reach" in line]
    assert len(matching) == 1 and "about 5% of 100000 positions" in matching[0]
    config.reanalyze.fresh_fraction = 0.05
    assert not any("out of reach" in line for line in warnings(config))
    config.reanalyze.fresh_fraction, config.reanalyze.positions = 1.0, "sampled"
    assert not any("out of reach" in line for line in warnings(config))
