"""A run's memory is estimated and checked before it is allocated."""

import psutil
import pytest

from muzero.config.compose import compose
from muzero.runtime.assembly.components import Builder
from muzero.runtime.memory import check_memory, memory_need


def builder(*overrides: str) -> Builder:
    return Builder.of(compose(["experiment=tictactoe", *overrides]))


@pytest.mark.parametrize("replay", ["uniform", "prioritized"])
def test_replay_estimate_matches_the_allocated_buffer(replay):
    made = builder(f"replay={replay}", "replay.capacity=5000", "replay.min_size=100")
    assert memory_need(made).replay == made.replay().bytes


def test_latents_count_the_trees_of_self_play_and_reanalyze():
    plain = memory_need(builder("selfplay.num_games=10", "search.num_simulations=7"))
    with_reanalyze = memory_need(
        builder(
            "selfplay.num_games=10",
            "search.num_simulations=7",
            "reanalyze.fresh_fraction=0.5",
            "reanalyze.batch_size=20",
        )
    )
    size = builder().network().latent_shape[0]
    assert plain.latents == 4 * size * 10 * 8
    assert with_reanalyze.latents == plain.latents + 4 * size * 20 * 8


def test_exceeding_the_limit_reports_the_capacity_that_fits():
    made = builder("runtime.memory_limit_gb=0.5", "replay.capacity=100000000")
    with pytest.raises(
        ValueError, match=r"replay\.capacity=100000000 takes .*runtime\.memory_limit_gb=0\.5"
    ) as error:
        check_memory(made)
    fitting = int(str(error.value).rsplit("to ", 1)[1].split()[0])
    assert 1_000_000 < fitting < 10_000_000
    smaller = builder("runtime.memory_limit_gb=0.5", f"replay.capacity={fitting // 2}")
    assert check_memory(smaller).total <= 0.5e9


def test_oversized_trees_are_named_as_the_cause():
    many = builder("runtime.memory_limit_gb=0.5", "selfplay.num_games=10000000")
    with pytest.raises(ValueError, match=r"allows; lower selfplay\.num_games or search"):
        check_memory(many)


def test_run_beyond_the_free_memory_is_rejected():
    positions = psutil.virtual_memory().total // 10  # at more than 100 bytes each
    with pytest.raises(ValueError, match=r"this machine has free; lower replay\.capacity to"):
        check_memory(builder(f"replay.capacity={positions}"))
