"""Which commands get `algorithm=muzero` on a grid without naming it, and a cost for loops."""

import logging

import pytest

from muzero.config.algorithms import algorithm_of
from muzero.config.compose import compose_unchecked
from muzero.envs.task.random_play import NUM_ROWS, play_randomly
from muzero.train.resolve import observations
from muzero.train.resolve.order import complete
from tests.train.commands import adapted

WALK = ("env=gym", "env.id=tests.grids.games:GridWalk-v0")
IMAGE = "env.kwargs.form=image"
GRIDS = "muzero"


def odd(kind):
    return "env=gym", "env.id=tests.grids.games:GridOdd-v0", f"env.kwargs.kind={kind}"


@pytest.mark.parametrize(
    ("command", "algorithm"),
    [
        (WALK, GRIDS),
        ((*WALK, IMAGE), GRIDS),
        ((*odd("slippery"), IMAGE, "algorithm=muzero"), GRIDS),
        ((*WALK, "runtime.minutes=5", "network.size=small", "reanalyze=on"), GRIDS),
        ((*odd("slippery"), "replay.max_env_steps=50000"), GRIDS),
        ((*odd("slippery"), "search.dynamics=rules"), GRIDS),
        ((*WALK, "algorithm=action_values"), "action_values"),
        ((*WALK, "reanalyze=sampled"), GRIDS),
        ((*WALK, "targets.td_steps=5"), GRIDS),
        ((*WALK, "learner.num_unroll_steps=5"), "latent"),
    ],
)
def test_the_algorithm_of_a_command(command, algorithm):
    assert algorithm_of(adapted(*command)).name == algorithm


@pytest.mark.parametrize(
    ("command", "reason"),
    [
        ((*odd("slippery"), IMAGE, "replay.max_env_steps=20000"), "moves between its tiles"),
        ((*odd("noisy"), IMAGE), "not made of at most 32 different square tiles"),
        ((*WALK, IMAGE, "network.encoder=conv"), "the command sets network.encoder"),
        ((*odd("slippery"), "replay.max_env_steps=50001"), "hidden state or chance decides"),
        (odd("real"), "need over 64 binary planes"),
        ((*WALK, "network.hidden_sizes=[32]"), "the command sets network.hidden_sizes"),
        ((*WALK, "learner.novelty_bonus=2"), "the command sets learner.novelty_bonus"),
        ((*WALK, "search.pipelined=true"), "the command sets search.pipelined=true"),
    ],
)
def test_the_log_says_why_a_grid_keeps_action_values(command, reason, caplog):
    with caplog.at_level(logging.INFO):
        assert algorithm_of(adapted(*command)).name == "action_values"
    assert reason in caplog.text


@pytest.mark.parametrize(("command", "has_tiles"), [(WALK, True), (odd("noisy"), False)])
def test_random_play_keeps_many_images_only_if_they_have_tiles(command, has_tiles):
    env = compose_unchecked([*command, IMAGE]).env
    before, _, _ = play_randomly(env, 1.0, num_moves=8 * NUM_ROWS).steps
    assert (len(before) > NUM_ROWS) == has_tiles


@pytest.mark.parametrize(
    ("command", "cost"),
    [
        (WALK, 0.1),
        (odd("income"), 0.0),
        ((*WALK, "search.revisit_cost=0"), 0.0),
        ((*WALK, "algorithm=action_values"), 0.1),
        ((*odd("slippery"), "algorithm=action_values"), 0.0),
        (("env=gym", "env.id=CartPole-v1"), 0.0),
        pytest.param(("env=atari", "env.game=breakout"), 0.5, marks=pytest.mark.atari),
        pytest.param(
            ("env=atari", "env.game=breakout", "env.sprites=false"), 0.1, marks=pytest.mark.atari
        ),
    ],
)
def test_loops_have_a_cost_unless_they_earn_rewards_or_chance_ends_them(command, cost):
    assert complete(adapted(*command, "replay.min_size=100")).search.revisit_cost == cost


def test_images_limit_the_replay_buffer(monkeypatch):
    monkeypatch.setattr(observations, "FRAME_BYTES", 50_000 * 36 * 36 * 3)
    assert adapted(*WALK, IMAGE).replay.capacity == 50_000 < adapted(*WALK).replay.capacity


@pytest.mark.medium
@pytest.mark.parametrize("budget", ["runtime.minutes=3", "replay.max_env_steps=150000"])
def test_grids_and_tables_limit_the_replay_buffer(budget, monkeypatch):
    monkeypatch.setattr(observations, "FRAME_BYTES", 3_840_000)
    matrix = "env=gym", "env.id=tests.tables.tasks:Pick-v0", "env.kwargs.form=matrix"
    assert adapted(*WALK, budget).replay.capacity == 30_000  # of 32 floats
    assert adapted(*matrix, budget).replay.capacity == 32_000  # of 30 floats
