import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from muzero.replay.targets import (
    Moves,
    Positions,
    UnrolledTargets,
    unroll_targets,
    value_targets,
)
from tests.oracles.games import Game, games, lambda_mix, segment_of

GAMMAS = st.sampled_from([1.0, 0.997, 0.5])
LAMBDAS = st.sampled_from([1.0, 0.95, 0.5, 0.0])


def positions_of(*played: Game, offset: int = 0, num_spare_rows: int = 0) -> Positions:
    """Store games consecutively in a circular buffer, starting at row `offset`."""
    segments = [segment_of(game) for game in played]

    def column(name: str) -> np.ndarray:
        joined = np.concatenate([getattr(segment, name) for segment in segments])
        spare = np.full((num_spare_rows, *joined.shape[1:]), 77).astype(joined.dtype)
        return np.roll(np.concatenate([joined, spare]), offset, axis=0)

    return Positions(*(column(name) for name in Positions._fields))


def unroll(
    positions: Positions,
    rows: list[int],
    *,
    K: int = 3,
    gamma: float = 1.0,
    n: int = 5,
    lam: float = 1.0,
    stored: bool = True,
) -> UnrolledTargets:
    return unroll_targets(positions, np.array(rows), K, gamma, n, lam, stored)


def values(game: Game, *, gamma: float, n: int, lam: float = 1.0) -> list[float]:
    rows = np.arange(game.length)
    return value_targets(positions_of(game), rows, gamma, n, lam).tolist()


def test_worked_game_with_a_player_moving_twice() -> None:
    game = Game(players=[0, 1, 1, 0, 0], rewards=[1, 2, -1, 4], values=[10, 20, 30, 40, 50])
    # 1 - 2/2 - 30/4;  2 - 1/2 - 40/4;  -1 - 4/2;  4
    assert values(game, gamma=0.5, n=2) == [-7.5, -8.5, -3.0, 4.0]
    # 1 - 2/2 - (-1)/4 + 40/8;  2 - 1/2 - 4/4
    assert values(game, gamma=0.5, n=3) == [1 - 1 + 0.25 + 5, 2 - 0.5 - 1, -3.0, 4.0]


def test_worked_game_that_is_truncated() -> None:
    game = Game(
        players=[0, 1, 1, 0, 1], rewards=[1, 2, -1, 4], values=[10, 20, 30, 40, 8], truncated=True
    )
    # In the final state, player 1 is to move and has value 8.
    assert values(game, gamma=0.5, n=2) == [-7.5, -8.5, -1 - 2 + 2, 4 - 4.0]
    assert values(game, gamma=0.5, n=9) == [1 - 1 + 0.25 + 0.5 - 0.5, 2 - 0.5 - 1 + 1, -1.0, 0.0]


def test_life_loss_in_the_middle_of_an_episode_ends_returns_and_unrolls() -> None:
    game = Game(players=[0] * 5, rewards=[1, 2, 3, 4], values=[9] * 5)
    positions = positions_of(game)
    positions.turn[1] = 0
    targets = unroll(positions, [0, 2], K=3, n=10)
    assert targets.value.tolist() == [[3, 2, 0, 0], [7, 4, 0, 0]]
    assert targets.policy_mask.tolist() == [[1, 1, 0, 0], [1, 1, 0, 0]]


@settings(max_examples=200)
@given(games(), GAMMAS, st.integers(1, 14), LAMBDAS)
def test_values_equal_the_formula(game: Game, gamma: float, n: int, lam: float) -> None:
    expected = [lambda_mix(game, t, gamma, n, lam) for t in range(game.length)]
    np.testing.assert_allclose(values(game, gamma=gamma, n=n, lam=lam), expected, atol=1e-5)


@settings(max_examples=200)
@given(
    st.lists(games(max_length=8), min_size=1, max_size=3),
    GAMMAS,
    st.integers(1, 9),
    LAMBDAS,
    st.integers(0, 6),
    st.booleans(),
    st.integers(0, 30),
)
def test_unrolled_targets_equal_the_formulas(
    played: list[Game], gamma: float, n: int, lam: float, K: int, stored: bool, offset: int
) -> None:
    if not stored:
        lam = 1.0
    positions = positions_of(*played, offset=offset, num_spare_rows=2)
    capacity = len(positions.reward)
    start = offset
    for game in played:
        rows = [(start + t) % capacity for t in range(game.length)]
        targets = unroll(positions, rows, K=K, gamma=gamma, n=n, lam=lam, stored=stored)
        for t in range(game.length):
            check_sample(targets, t, game, start, capacity, gamma, n, lam, stored)
        start += game.length + game.truncated


def check_sample(
    targets: UnrolledTargets,
    t: int,
    game: Game,
    start: int,
    capacity: int,
    gamma: float,
    n: int,
    lam: float,
    stored: bool,
) -> None:
    """Check the sample that starts at move `t` of a game whose first row is `start`."""
    known = not game.truncated  # whether the steps after the last state are known
    last_position = game.length - 1 + game.truncated
    for k in range(targets.value.shape[1]):
        s = t + k
        real = s < game.length
        assert targets.row[t, k] == (start + min(s, last_position)) % capacity
        assert targets.value_mask[t, k] == float(real or known)
        searched_fully = real and s not in game.fast
        assert targets.policy_mask[t, k] == float(searched_fully)
        value = targets.value[t, k]
        if real and not stored:
            last = targets.bootstrap_row[t, k]
            ahead = (last - start) % capacity
            if targets.bootstrap_discount[t, k] != 0:
                assert ahead == min(s + n, game.length)
                value += targets.bootstrap_discount[t, k] * game.values[ahead]
            else:
                assert s + n >= game.length and not game.truncated
        expected = lambda_mix(game, s, gamma, n, lam) if real else 0.0
        assert value == pytest.approx(expected, abs=1e-5)
        assert targets.policy[t, k].tolist() == (
            game.policy(s).tolist() if searched_fully else [0, 0, 0]
        )
        if k == targets.reward.shape[1]:
            break
        assert targets.real_action[t, k] == real
        assert targets.reward[t, k] == (game.rewards[s] if real else 0.0)
        assert targets.reward_mask[t, k] == float(real or known)
        seen = s + 1 <= last_position
        assert targets.turn_mask[t, k] == targets.observation_mask[t, k] == float(seen)
        assert targets.turn[t, k] == float(seen and game.players[s] == game.players[s + 1])


@settings(max_examples=200)
@given(games(), GAMMAS, st.integers(1, 14), LAMBDAS, st.integers(0, 1000), st.booleans())
def test_vtrace_and_retrace_equal_their_recursions(
    game: Game, gamma: float, n: int, lam: float, seed: int, is_retrace: bool
) -> None:
    """Uses Retrace's original recursion, with search values in place of expectations."""
    positions, rng = positions_of(game), np.random.default_rng(seed)
    action = rng.integers(0, 3, len(positions.reward))
    behaviour = rng.choice([0.0, 0.1, 0.3, 1.0], len(action)).astype(np.float32)
    move_value = positions.root_value
    if is_retrace:
        move_value = rng.normal(size=len(action)).astype(np.float32)
    moves = Moves(action, behaviour, move_value)
    found = value_targets(positions, np.arange(game.length), gamma, n, lam, moves)

    def ratio(t: int) -> float:
        if behaviour[t] == 0 or not positions.has_policy[t]:
            return 1.0
        return min(1.0, positions.policy[t, action[t]] / behaviour[t])

    def retrace(t: int, num_steps: int) -> float:
        """Return `u_t + d_t (v_{t+1} + lambda c_{t+1} (Q_{t+1} - q_{t+1}))` for move `t`."""
        edge = float(positions.turn[t]) * gamma
        total = float(positions.reward[t])
        if edge == 0:
            return total
        total += edge * float(positions.root_value[t + 1])
        if num_steps > 1 and positions.has_action[t + 1]:
            trace = edge * lam * ratio(t + 1)
            total += trace * (retrace(t + 1, num_steps - 1) - float(move_value[t + 1]))
        return total

    def formula(t: int, num_steps: int) -> float:
        value = float(positions.root_value[t])
        if num_steps == 0 or not positions.has_action[t]:
            return value
        edge = float(positions.turn[t]) * gamma
        reward, r = float(positions.reward[t]), ratio(t)
        if edge == 0:
            return value + r * (reward - value)
        following = float(positions.root_value[t + 1])
        error = reward + edge * following - value
        return value + r * error + edge * lam * r * (formula(t + 1, num_steps - 1) - following)

    expected = [formula(t, n) for t in range(game.length)]
    if is_retrace:
        expected = [
            positions.root_value[t] + ratio(t) * (retrace(t, n) - move_value[t])
            for t in range(game.length)
        ]
    np.testing.assert_allclose(found, expected, atol=1e-4)


@settings(max_examples=100)
@given(games(), GAMMAS, st.integers(1, 14), LAMBDAS)
def test_vtrace_is_the_lambda_return_of_unchanged_policies(
    game: Game, gamma: float, n: int, lam: float
) -> None:
    positions = positions_of(game)
    action = np.zeros(len(positions.reward), np.int64)
    moves = Moves(action, np.ascontiguousarray(positions.policy[:, 0]), positions.root_value)
    rows = np.arange(game.length)
    plain = unroll_targets(positions, rows, 2, gamma, n, lam, True)
    corrected = unroll_targets(positions, rows, 2, gamma, n, lam, True, moves)
    np.testing.assert_allclose(corrected.value, plain.value, atol=1e-4)
