"""Ownership targets, from the end of a game through replay and augmentation to the loss."""

import numpy as np
import pyspiel
import pytest
import torch

import muzero
from muzero.config.checks.facts import Facts
from muzero.config.compose import compose
from muzero.config.store import load_config
from muzero.envs.open_spiel.games.go_scoring import area_difference, stones_of
from muzero.envs.open_spiel.games.ownership import final_ownership
from muzero.learner.inputs import to_inputs
from muzero.learner.losses.ownership import ownership_targets
from muzero.runtime.assembly.components import Builder
from muzero.runtime.players import agent_checkpoint
from tests.config.messages import problems
from tests.train.test_boards import builder as derived
from tests.train.test_long_games import SHORT

GAMES = {"go": ["env=go", "env.parameters.board_size=4"], "othello": ["env=othello"]}
SMALL = [
    *("env.ownership=true", "network.num_channels=8", "network.num_blocks=1"),
    *("search.num_simulations=2", "selfplay.num_games=4", "learner.batch_size=32"),
    *("learner.num_unroll_steps=3", "replay.min_size=32", "replay.samples_per_insert=1000"),
]


def played(*settings, num_moves):
    """Returns a builder, a replay buffer of self-play games, and their segments."""
    builder = Builder.of(compose([*SMALL, *settings]))
    selfplay, replay = builder.selfplay(), builder.replay()
    segments = [segment for _ in range(num_moves) for segment in selfplay.play(0)]
    for segment in segments:
        replay.add(segment)
    return builder, replay, segments


def inputs_of(batch):
    return to_inputs(batch, None, torch.device("cpu"), with_next_observation=False)


def losses_before_and_after(run):
    """Returns the ownership losses of the untrained and the final weights on the same positions.

    Logged losses cannot be compared, because they vary by 0.1 with the games that they sample.
    """
    builder, saved = Builder.of(load_config(run.folder)), agent_checkpoint(run.folder)
    untrained, trained, replay = builder.learner(), builder.learner(), builder.replay()
    trained.restore(saved.tensors("learner"), saved.json("learner_state"))
    replay.restore(saved.arrays("replay"), saved.json("replay_state"))
    batch = replay.sample(256)
    return [each.step(batch).metrics["ownership_loss"] for each in (untrained, trained)]


def final_state(game, actions):
    state = game.new_initial_state()
    for action in actions:
        state.apply_action(action)
    assert state.is_terminal()
    return state


def test_go_ownership_has_territory_and_neutral_points():
    # Black holds the second column and White the fourth, so the third is neutral.
    moves = [point for row in range(5) for point in (5 * row + 1, 5 * row + 3)]
    state = final_state(pyspiel.load_game("go(board_size=5)"), [*moves, 25, 25])
    assert final_ownership(state, 0).tolist() == [[1, 1, 0, -1, -1]] * 5
    assert final_ownership(state, 1).tolist() == [[-1, -1, 0, 1, 1]] * 5


@pytest.mark.parametrize("name", GAMES)
def test_targets_are_the_final_position_of_the_augmented_game(name):
    builder, replay, segments = played(*GAMES[name], num_moves=64)
    game = pyspiel.load_game(name, dict(builder.config.env.parameters))
    where = [(segment, index) for segment in segments for index in range(len(segment))]
    batch, symmetries = replay.sample(200), builder.spec.symmetries
    which = np.arange(200) % len(symmetries)
    target, mask = ownership_targets(inputs_of(builder.augmenter().turn(batch, which)))
    assert 0.0 < mask[-1].mean() < 1.0
    for sample, slot in enumerate(batch.slot):
        segment, index = where[slot]
        assert batch.action[sample, 0] == segment.action[index]
        final = final_state(game, symmetries.actions[which[sample], segment.action])
        movers = segment.to_play[index : index + 4].tolist()
        assert mask[:, sample].tolist() == [step < len(movers) for step in range(4)]
        for step, mover in enumerate(movers):
            assert np.array_equal(target[step, sample], final_ownership(final, mover).ravel())
        score = float(target[0, sample].sum())
        if name == "go":
            assert score == area_difference(stones_of(final), 4) * (1 - 2 * movers[0])
        else:
            assert np.sign(score) == final.returns()[movers[0]]


def test_truncated_games_have_no_targets():
    _, replay, segments = played("env=othello", "env.max_episode_steps=9", num_moves=20)
    assert len(segments) == 8
    target, mask = ownership_targets(inputs_of(replay.sample(32)))
    assert not mask.any() and target.isfinite().all()


def test_loss_falls_and_trains_the_representation():
    silent = [f"learner.{name}_loss_weight=0" for name in ("policy", "value", "reward")]
    builder, replay, _ = played(*GAMES["go"], *silent, "learner.learning_rate=0.02", num_moves=40)
    learner = builder.learner()
    stem = next(learner.network.representation.parameters())
    before, batch = stem.detach().clone(), replay.sample(32)
    reports = [learner.step(batch).metrics for _ in range(21)]
    assert reports[20]["ownership_loss"] < reports[0]["ownership_loss"] - 0.02
    assert not torch.equal(stem, before)


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        (["env=hex"], "available for go and othello only, not for hex"),
        (["env=othello", "network=mlp"], r"needs a latent state with the board's size \[8, 8\]"),
    ],
)
def test_unsupported_games_and_networks_are_rejected(settings, message):
    with pytest.raises(ValueError, match=message):
        Builder.of(compose([*settings, "env.ownership=true"])).network()


def test_segments_shorter_than_a_game_are_rejected():
    config = compose(["env=go", "env.ownership=true"])
    assert not problems(config, Facts(max_episode_steps=200))
    (problem,) = problems(config, Facts(max_episode_steps=201))
    assert "selfplay.segment_length is 200" in problem and "set it to 201" in problem


@pytest.mark.medium
@pytest.mark.parametrize("game", ["othello", "go env.parameters.board_size=9"])
def test_long_runs_predict_it_on_the_squares_of_the_frame(game):
    command = f"env=open_spiel env.game={game} runtime.cores=1 runtime.minutes=300"
    command += " growth.enabled=false"
    long = derived(command)
    assert long.config.env.ownership and long.config.selfplay.max_opening_moves < 20
    entries = long.spec.state_layout.entries
    assert (entries % entries.shape[2] == np.arange(entries.shape[2])).all()
    assert not derived(f"{command} selfplay.segment_length=40").config.env.ownership


@pytest.mark.medium
def test_board_network_learns_it_and_its_games_train_a_run_without_it(tmp_path):
    command = f"env=open_spiel env.game=go env.parameters.board_size=4 {SHORT}".split()
    own = "env.ownership=true", "learner.num_steps=300"
    run = muzero.train(*command, *own, f"run_dir={tmp_path}/first")
    assert load_config(run.folder).network.transition == "changes"
    untrained, trained = losses_before_and_after(run)
    assert trained < untrained - 0.2

    data = f"data.paths={run.folder}", "data.offline=true"
    second = muzero.train(*command, *data, f"run_dir={tmp_path}/second")
    assert second.metrics["replay/size"][-1] == run.metrics["replay/size"][-1]
