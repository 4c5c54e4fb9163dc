"""Self-play with a pipelined search plays the same games on two threads."""

import threading

import numpy as np
import pytest

from mcts.pipeline import SearchPair
from muzero.config.compose import compose
from muzero.inference.pair import ModelPair
from muzero.runtime.assembly.components import Builder
from muzero.selfplay import SelfPlay
from tests.selfplay.playing import assert_same_segments, noisy_weights

SMALL = ("debug=smoke", "search.num_simulations=8")
CASES = {
    "gumbel": ("experiment=tictactoe", "selfplay.num_games=7"),
    "puct": ("experiment=tictactoe", "search=puct", "selfplay.num_games=8"),
    "convolutions": ("experiment=tictactoe", "network=resnet_small", "selfplay.num_games=5"),
    "truncation": ("experiment=cartpole", "env.max_episode_steps=5", "selfplay.num_games=3"),
    "openings": (
        "experiment=tictactoe",
        "selfplay.num_games=3",
        "selfplay.opening_fraction=1",
        "selfplay.max_opening_moves=4",
    ),
    "kept trees": (
        "experiment=tictactoe",
        "search=puct",
        "selfplay.num_games=5",
        "selfplay.reuse_subtree=true",
    ),
    "caps": (
        "experiment=tictactoe",
        "search=puct",
        "selfplay.num_games=6",
        "selfplay.full_search_fraction=0.5",
        "selfplay.fast_simulations=3",
    ),
}


def make(*overrides: str) -> SelfPlay:
    return Builder.of(compose([overrides[0], *SMALL, *overrides[1:]])).selfplay()


@pytest.mark.parametrize("case", CASES.values(), ids=CASES.keys())
def test_pipelined_self_play_matches_plain_bit_for_bit(case):
    """On a CPU, outputs do not depend on the rest of the batch, so splitting it changes nothing."""
    plain, pipelined = make(*case), make(*case, "search.pipelined=true")
    assert isinstance(pipelined.search, SearchPair) and isinstance(pipelined.model, ModelPair)
    before, num_segments = threading.active_count(), 0
    for _ in range(25):
        expected = plain.play(0)
        assert_same_segments(pipelined.play(0), expected)
        num_segments += len(expected)
    assert num_segments > 0
    assert plain.totals == pipelined.totals
    reports = plain.report(), pipelined.report()
    # The only difference is that network calls have half the batch size.
    rows = [report.pop("selfplay/rows_per_network_call") for report in reports]
    assert reports[0] == reports[1]
    assert 1 <= rows[1] < rows[0]
    assert threading.active_count() == before


@pytest.mark.parametrize(
    ("first", "then"), [("true", "false"), ("false", "true"), ("true", "true")]
)
def test_resume_works_with_and_without_pipelining(first, then):
    case = CASES["kept trees"]
    played = make(*case, f"search.pipelined={first}")
    for _ in range(6):
        played.play(0)
    arrays, meta = played.state()
    continued = make(*case, f"search.pipelined={then}", "seed=9")
    continued.restore(arrays, meta)
    for _ in range(10):
        assert_same_segments(continued.play(0), played.play(0))


def test_new_weights_reach_both_halves():
    builder = Builder.of(compose([*CASES["gumbel"][:1], *SMALL, "search.pipelined=true"]))
    selfplay = builder.selfplay()
    state = noisy_weights(builder, 0)
    observation = np.random.default_rng(0).random((4, *builder.spec.observation_shape))
    before = selfplay.model.roots(observation).value
    selfplay.model.load(state, 12)
    after = selfplay.model.roots(observation).value
    assert selfplay.model.version == 12
    assert (before != after).all()
    np.testing.assert_array_equal(selfplay.model.values(observation), after)


def test_a_model_that_fails_in_the_second_half_stops_self_play(monkeypatch):
    selfplay = make(*CASES["puct"], "search.pipelined=true")
    assert isinstance(selfplay.model, ModelPair)

    def fail(selection):
        raise RuntimeError("the network broke")

    monkeypatch.setattr(selfplay.model.halves[1], "recurrent", fail)
    before = threading.active_count()
    with pytest.raises(RuntimeError, match="the network broke"):
        selfplay.play(0)
    assert threading.active_count() == before


@pytest.mark.parametrize(
    ("change", "words"),
    [
        ("selfplay.num_games=1", "needs two halves, but selfplay.num_games is 1; play at least 2"),
        ("search.dynamics=rules", "with search.dynamics='rules', whose moves are made by one"),
    ],
)
def test_unsupported_pipelining_settings_raise(change, words):
    with pytest.raises(ValueError, match=f"^search.pipelined is true.*{words}"):
        compose(["experiment=tictactoe", "search.pipelined=true", change])
