"""The adapters give each seat its own observations and rewards, and nothing else."""

import json

import numpy as np
import pytest

from muzero.algorithms.seats.translator import SeatTranslator
from muzero.config.environments import GymConfig, OpenSpielConfig
from muzero.envs.open_spiel.loading import load_game
from muzero.envs.registry import make_env, make_rules, make_spec, why_seats
from muzero.envs.seats import TERMINATED, TRUNCATED, sample_actions


def spiel(game, **settings):
    return OpenSpielConfig(game=game, name=game, **{"seats": True} | settings)


def zoo(name, **settings):
    return GymConfig(id=name, name=name, factory=f"tests.seats.games:{name}", **settings)


@pytest.mark.parametrize(
    ("config", "reason"),
    [
        (spiel("kuhn_poker"), "hidden information"),
        (spiel("matrix_rps"), "simultaneously"),
        (spiel("quoridor(players=3)"), "3 players"),
        (zoo("Leavers"), "simultaneously"),
        (zoo("leavers_in_turn"), "3 players"),
        (spiel("tic_tac_toe"), None),
        (GymConfig(id="CartPole-v1", name="cartpole"), None),
        (GymConfig(id="pettingzoo.classic:tictactoe_v3", name="tictactoe"), None),
    ],
)
def test_reason_for_seats(config, reason):
    found = why_seats(config)
    assert found is None if reason is None else reason in found


@pytest.mark.parametrize(
    ("game", "reason"),
    [("mfg_garnet", "mean-field"), ("tarok", "seeded"), ("cribbage", "no observation tensor")],
)
def test_games_that_cannot_work_are_rejected_with_the_reason(game, reason):
    with pytest.raises(ValueError, match=reason):
        make_spec(spiel(game))


def test_the_rules_are_not_available():
    with pytest.raises(ValueError, match="true state"):
        make_rules(spiel("kuhn_poker"))


def frame_after(game, history):
    config = spiel(game)
    state = load_game(config).new_initial_state()
    for action in history:
        state.apply_action(action)
    seen = SeatTranslator(config, make_spec(config)).position(state, {})
    return seen.observation.tolist(), seen.legal.tolist()


@pytest.mark.parametrize(
    ("game", "history", "hidden_change", "visible_change"),
    [
        ("kuhn_poker", [0, 1], [0, 2], [2, 1]),
        ("leduc_poker", [0, 3, 1], [5, 3, 1], [0, 3, 2]),
        ("goofspiel(num_cards=3)", [0, 1], [0, 2], [1, 1]),  # the pending bid
        ("matrix_rps", [0], [2], []),
        ("phantom_ttt", [4], [0], []),
    ],
)
def test_only_visible_changes_alter_the_inputs(game, history, hidden_change, visible_change):
    assert frame_after(game, history) == frame_after(game, hidden_change)
    assert frame_after(game, history) != frame_after(game, visible_change)


def test_kuhn_pays_the_higher_card_and_deals_uniformly():
    env = make_env(spiel("kuhn_poker"), 600)
    first = env.reset(3)
    second = env.step(np.ones(600, np.int32))
    last = env.step(np.ones(600, np.int32))
    cards = [step.frame[:, 2:5].argmax(1) for step in (first, second)]
    won = np.where(cards[0] > cards[1], 2.0, -2.0)
    np.testing.assert_array_equal(last.seat_rewards, np.stack([won, -won], 1))
    assert last.terminated.all()
    _, counts = np.unique(3 * cards[0] + cards[1], return_counts=True)
    assert len(counts) == 6
    assert counts.min() > 70


@pytest.mark.parametrize("name", ["Leavers", "leavers_in_turn"])
def test_agents_leave_early_and_have_their_own_spaces(name):
    env = make_env(zoo(name, seats=True), 1)
    step, seats, totals, ends = env.reset(0), [], np.zeros(3), np.zeros(3)
    for _ in range(7):
        seat = step.to_play[0]
        seats.append(seat)
        assert step.legal[0].tolist() == [True, True, seat == 2]
        assert step.frame[0, 3:].tolist() == np.eye(3)[seat].tolist()
        step = env.step(step.frame[:, :3].argmax(1))
        totals += step.seat_rewards[0]
        ends = np.where(ends == 0, step.seat_ends[0], ends)
    assert seats == [0, 1, 2, 0, 2, 0, 2]
    assert totals.tolist() == [3, 11, 63]
    assert ends.tolist() == [TRUNCATED, TERMINATED, TRUNCATED]
    assert step.truncated.all()


def test_a_stack_holds_only_the_seats_own_observations():
    env = make_env(zoo("Leavers", seats=True, num_stacked_frames=2), 8)
    steps = [env.reset(0)]
    steps += [env.step(np.zeros(8, np.int32)) for _ in range(7)]
    np.testing.assert_array_equal(steps[3].frame[:, 3:6], steps[0].frame[:, :3])
    for first_move in (0, 1, 2, 7):
        assert not steps[first_move].frame[:, 3:6].any()


@pytest.mark.parametrize(
    "config", [spiel("leduc_poker", num_stacked_frames=2), zoo("leavers_in_turn", seats=True)]
)
def test_restore_continues_the_same_games(config):
    env, other, rng = make_env(config, 5), make_env(config, 5), np.random.default_rng(0)
    step = env.reset(1)
    for _ in range(11):
        step = env.step(sample_actions(step.legal, rng))
    other.restore(json.loads(json.dumps(env.state())))
    for _ in range(11):
        action = sample_actions(step.legal, rng)
        step, twin = env.step(action), other.step(action)
        np.testing.assert_array_equal(step.frame, twin.frame)
        np.testing.assert_array_equal(step.seat_rewards, twin.seat_rewards)
