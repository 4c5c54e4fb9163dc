"""Exploration noise and scores in self-play, and the absence of that noise in evaluation."""

from itertools import pairwise

import numpy as np
import pytest

import muzero.selfplay.searching as searching
from muzero.config.compose import compose
from muzero.metrics import read_rows
from muzero.runtime.assembly.components import Builder
from tests.runtime.runs import make_run
from tests.selfplay.playing import in_opening

SMALL = ("experiment=tictactoe", "debug=smoke", "selfplay.num_games=5", "search.num_simulations=6")


@pytest.mark.parametrize("kind", ["puct", "gumbel"])
def test_noise_is_sampled_once_per_move_over_legal_actions(kind, monkeypatch):
    selfplay = Builder.of(compose([*SMALL, f"search={kind}"])).selfplay()
    draw, begin = searching.draw_noise, selfplay.search.begin
    sampled, begun = [], []

    def recording_sample(settings, legal, rng):
        sampled.append((legal.copy(), draw(settings, legal, rng)))
        return sampled[-1][1]

    def beginning(root, legal, noise=None, **options):
        begun.append(noise)
        return begin(root, legal, noise, **options)

    monkeypatch.setattr(searching, "draw_noise", recording_sample)
    monkeypatch.setattr(selfplay.search, "begin", beginning)
    for move in range(4):
        searched = ~in_opening(selfplay)
        legal = selfplay.legal[searched]
        selfplay.play(0)
        assert len(sampled) == len(begun) == move + 1
        assert np.array_equal(sampled[-1][0], legal)
        assert begun[-1] is sampled[-1][1] and begun[-1].any()
    for before, after in pairwise(begun):
        assert not np.array_equal(before, after)


@pytest.mark.parametrize(
    ("kind", "loudness"), [("puct", "root_exploration_fraction"), ("gumbel", "gumbel_scale")]
)
def test_agents_do_not_depend_on_the_settings_of_noise(kind, loudness):
    """Uses the agent as the builder creates it."""
    builders = [
        Builder.of(compose([*SMALL, f"search={kind}", f"search.{loudness}={value}"]))
        for value in (0, 1)
    ]
    rng = np.random.default_rng(0)
    shape = builders[0].spec.observation_shape
    observation = rng.random((64, *shape)) < 0.5
    legal = rng.random((64, 9)) < 0.6
    legal[:, 4] = True
    quiet, loud = (builder.agent(64) for builder in builders)
    assert np.array_equal(quiet.act(observation, legal), loud.act(observation, legal))
    assert np.array_equal(loud.act(observation, legal), loud.act(observation, legal))


def test_reported_scores_are_those_of_the_environment(tmp_path):
    """Rewards are scaled for training only, not in the self-play or evaluation scores."""
    rows = []
    for scale in (1.0, 0.01):
        run_dir = tmp_path / str(scale)
        make_run(
            run_dir,
            "experiment=cartpole",
            "learner.num_steps=1",
            "replay.min_size=64",
            f"env.reward_scale={scale}",
            "env.return_bounds=null",
        ).train()
        rows.append(read_rows(run_dir / "metrics.jsonl")[-1])
    for row in rows:
        assert row["selfplay/score"] == pytest.approx(row["selfplay/game_length"])
        assert row["evaluation/score_mean"] >= 8.0  # CartPole never falls earlier
