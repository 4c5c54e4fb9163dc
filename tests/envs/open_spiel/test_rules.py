"""`OpenSpielRules` agrees with OpenSpiel and with the environment."""

import numpy as np
import pyspiel
import pytest

from muzero.config.environments import AtariConfig, GymConfig, OpenSpielConfig
from muzero.envs.actions import random_moves
from muzero.envs.base import BatchedEnv
from muzero.envs.open_spiel.batched import OpenSpielEnv
from muzero.envs.registry import make_env, make_rules
from muzero.envs.states import GameRules, StatesEnv, states_of

GAMES = {
    "tic_tac_toe": {},
    "connect_four": {},
    "othello": {},
    "mancala": {},  # ending in the own store gives another move
    "dots_and_boxes": {},  # so does closing a box
    "cliff_walking": {"horizon": 12},  # one player, a reward at every step
    "chess": {},
    "open_spiel.python.games:python_tic_tac_toe": {},
}


def config(game: str, **settings) -> OpenSpielConfig:
    parameters = settings.pop("parameters", GAMES.get(game, {}))
    return OpenSpielConfig(game=game, name=game, parameters=parameters, **settings)


@pytest.mark.parametrize("game", GAMES)
def test_moves_match_the_environment(game):
    settings = config(game)
    env, rules = OpenSpielEnv(settings, 4), make_rules(settings)
    step, rng = env.reset(0), np.random.default_rng(0)
    seen, gained = set(), 0.0
    for _ in range(120):
        states = [rules.copy(state) for state in env.states(range(4))]
        np.testing.assert_array_equal(rules.frames(states), step.frame)
        np.testing.assert_array_equal(rules.legal(states), step.legal)
        before, movers = list(map(str, states)), step.to_play
        actions = random_moves(step.legal, rng)
        moves, step = rules.play(states, actions.tolist()), env.step(actions)
        np.testing.assert_array_equal(moves.reward, step.reward)
        same = np.where(step.to_play == movers, 1, -1)
        np.testing.assert_array_equal(moves.turn, np.where(step.terminated, 0, same))
        assert [state is None for state in moves.states] == step.terminated.tolist()
        for row in np.flatnonzero(~step.terminated):
            np.testing.assert_array_equal(rules.frames([moves.states[row]])[0], step.frame[row])
        assert list(map(str, states)) == before  # a move does not modify its source state
        seen.update(moves.turn.tolist())
        gained += float(abs(moves.reward).sum())
    assert rules.spec == env.spec
    repeats = game in ("mancala", "dots_and_boxes")
    assert seen - {0} == ({1} if game == "cliff_walking" else {1, -1} if repeats else {-1})
    assert gained > 0 or game == "chess"


def test_copied_states_are_independent_of_the_environment():
    env, rules = OpenSpielEnv(config("tic_tac_toe"), 3), make_rules(config("tic_tac_toe"))
    env.reset(0)
    env.step(np.array([0, 4, 8]))
    copies = [rules.copy(state) for state in env.states([2, 0])]
    assert [rules.history(state) for state in copies] == [[8], [0]]
    env.step(np.array([1, 1, 1]))
    assert [rules.history(state) for state in copies] == [[8], [0]]
    assert [rules.history(state) for state in env.states([2, 0])] == [[8, 1], [0, 1]]
    assert not any(map(rules.is_over, copies))


def expected_return(state, player, discount):
    """Returns the exact expected return of uniformly random play."""
    if state.is_terminal():
        return 0.0
    legal = state.legal_actions()
    total = 0.0
    for action in legal:
        child = state.child(action)
        gained = child.player_return(player) - state.player_return(player)
        total += gained + discount * expected_return(child, player, discount)
    return total / len(legal)


@pytest.mark.parametrize(
    ("game", "moves", "discount"),
    [
        ("tic_tac_toe", [4, 0, 8, 2], 1.0),
        ("tic_tac_toe", [4, 0, 8, 2, 6], 0.8),
        ("dots_and_boxes", [0, 1, 2, 3, 4, 5], 0.9),
        ("cliff_walking", [], 0.5),
    ],
)
def test_playouts_match_the_exact_expected_return(game, moves, discount):
    settings = config(game, parameters={"horizon": 5} if game == "cliff_walking" else {})
    rules = make_rules(settings)
    state = pyspiel.load_game(game, settings.parameters).new_initial_state()
    for action in moves:
        state.apply_action(action)
    before, rng = str(state), np.random.default_rng(1)
    returns = [rules.playout(state, rng, discount) for _ in range(4_000)]
    expected = expected_return(state, state.current_player(), discount)
    error = 4 * np.std(returns) / np.sqrt(len(returns))
    assert 0 < error < max(0.1, 0.2 * abs(expected))
    assert abs(np.mean(returns) - expected) < error
    assert str(state) == before


def test_moves_with_chance_are_sampled_reproducibly():
    env, rules = OpenSpielEnv(config("2048"), 8), make_rules(config("2048"))
    actions, states = env.reset(0).legal.argmax(1).tolist(), env.states(range(8))
    first, again = ([s.history() for s in rules.play(states, actions).states] for _ in range(2))
    assert first == again
    assert {len(history) for history in first} == {4}  # two tiles, the move and a new tile
    assert len({history[-1] for history in first}) > 2


def test_atari_is_rejected_with_a_fix():
    pytest.importorskip("ale_py")
    with pytest.raises(ValueError, match=r"env.kind is 'atari'.*dynamics=learned"):
        make_rules(AtariConfig(game="pong", name="pong"))


def test_environments_with_states_are_recognized():
    board: BatchedEnv = make_env(config("tic_tac_toe"), 2)
    board.reset(0)
    walk = make_env(GymConfig(id="CartPole-v1", name="c"), 2)
    assert isinstance(board, StatesEnv)
    walk.reset(0)
    assert [len(state.history()) for state in states_of(board, [0, 1])] == [0, 0]
    assert [state.env.spec.id for state in states_of(walk, [1])] == ["CartPole-v1"]
    rules: GameRules = make_rules(config("tic_tac_toe"))
    assert rules.spec.num_actions == 9
    walk.close()
