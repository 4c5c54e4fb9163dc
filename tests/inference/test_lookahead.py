"""The search of every legal move, and its deepening, agree with a plain expectimax."""

import zlib

import numpy as np
import pytest

from mcts import RootOutput, SearchSettings
from muzero.config.compose import compose
from muzero.envs.open_spiel.loading import load_game, sample_chance
from muzero.envs.registry import make_rules
from muzero.envs.states import Draws
from muzero.evaluation.players import recent_positions
from muzero.inference.deepening import Deepening
from muzero.inference.expanders import RulesExpander
from muzero.inference.lookahead import Lookahead
from muzero.inference.rules import NetworkRulesModel

DISCOUNT = 0.9
PIG = ("env.game=pig", "env.parameters.winscore=8")


class ArbitraryNetwork:
    """Has a fixed random value and policy for each observation, and counts its calls."""

    batch_size = 8
    discount = DISCOUNT

    def __init__(self, num_actions):
        self.num_actions = num_actions
        self.num_value_calls = 0
        self.num_values = 0

    def values(self, observation):
        self.num_value_calls += 1
        self.num_values += len(observation)
        return np.array([zlib.crc32(x.tobytes()) / 2**32 - 0.5 for x in observation], np.float32)

    def predict(self, observation):
        logits = np.random.default_rng(0).normal(size=(len(observation), self.num_actions))
        value = self.values(observation)
        self.num_value_calls -= 1
        return RootOutput(3.0 * logits.astype(np.float32), value)


class Game:
    """An OpenSpiel game with the network above, its searches, and the oracle."""

    def __init__(self, *overrides):
        self.config = compose(["env=open_spiel", *overrides]).env
        self.game, self.rules = load_game(self.config), make_rules(self.config)
        self.network = ArbitraryNetwork(self.rules.spec.num_actions)

    def positions(self, count, num_moves):
        rng, states = np.random.default_rng(0), []
        while len(states) < count:
            state = self.game.new_initial_state()
            sample_chance(state, rng)
            for _ in range(num_moves):
                if not state.is_terminal():
                    state.apply_action(rng.choice(state.legal_actions()))
                    sample_chance(state, rng)
            states += [] if state.is_terminal() else [state]
        return states

    def observed(self, state):
        recent = recent_positions(state, self.config.num_stacked_frames)
        return np.concatenate(self.rules.frames(recent))

    def inputs(self, states):
        return np.stack([self.observed(x) for x in states]), self.rules.legal(states), states

    def lookahead(self, most_draws=36, **settings):
        model = NetworkRulesModel(self.rules, self.network, num_nodes=1)
        has_chance = self.rules.num_outcomes > 0
        expander = RulesExpander(model, has_chance=has_chance)
        return Lookahead(expander, SearchSettings(**settings), most_draws if has_chance else 1)

    def look(self, states, num_simulations=10_000, root_value="best", seed=0, **settings):
        return self.lookahead(**settings).run(
            *self.inputs(states),
            np.random.default_rng(seed),
            num_simulations=num_simulations,
            explores=np.zeros(len(states), np.bool_),
            root_value=root_value,
        )

    def deepen(self, states, **settings):
        return Deepening(self.lookahead(**settings), is_exact=True).run(*self.inputs(states))[1]

    def qvalues(self, state, depth):
        """Expectimax, by action."""
        mover = state.current_player()

        def worth(after):
            if after.is_chance_node():
                return sum(p * worth(after.child(x)) for x, p in after.chance_outcomes())
            if after.is_terminal():
                return after.returns()[mover]
            if depth == 1:
                value = self.network.values([self.observed(after)])[0]
            else:
                value = max(self.qvalues(after, depth - 1).values())
            return DISCOUNT * value * (1 if after.current_player() == mover else -1)

        return {action: worth(state.child(action)) for action in state.legal_actions()}


@pytest.mark.parametrize(
    "overrides",
    [PIG, (*PIG, "env.num_stacked_frames=2"), ("env.game=backgammon",), ("env.game=tic_tac_toe",)],
)
def test_one_call_gives_the_improved_policy_of_all_legal_moves(overrides):
    game = Game(*overrides)
    states = game.positions(3, 5)
    looked = game.look(states, root_value="policy", normalization="bounds", value_scale=0.2)
    assert game.network.num_value_calls == 1

    logits = game.network.predict(game.inputs(states)[0]).prior_logits
    for row, state in enumerate(states):
        actions, qvalues = map(np.array, zip(*game.qvalues(state, 1).items(), strict=True))
        weights = np.exp(logits[row, actions] + 51 * 0.2 * qvalues / 2)
        expected = np.zeros(game.network.num_actions)
        expected[actions] = weights / weights.sum()
        np.testing.assert_allclose(looked.policy[row], expected, atol=1e-5)
        assert looked.action[row] == expected.argmax()
        assert looked.value[row] == pytest.approx(expected[actions] @ qvalues, abs=1e-5)
        assert looked.num_moves[row] == len(actions)


def test_every_move_is_valued_with_a_single_simulation():
    game = Game("env.game=hex")
    (state,) = game.positions(1, 4)
    looked = game.look([state], num_simulations=1, value_scale=1e4)
    qvalues = game.qvalues(state, 1)
    assert looked.num_results == len(qvalues) > 100
    assert looked.action[0] == max(qvalues, key=qvalues.get)


def test_sampled_chance_does_not_raise_the_value_target():
    game = Game("env.game=pig")
    states = game.positions(4, 2)
    looked = game.look(states, num_simulations=1)
    np.testing.assert_array_equal(looked.value, game.network.values(game.inputs(states)[0]))


def test_moves_share_their_rolls():
    game = Game("env.game=backgammon")
    (state,) = game.positions(1, 0)
    actions = state.legal_actions()
    found = game.rules.successors([state], [actions], [Draws(5, 1)])
    rolls = np.array([each.history()[-1] for each in found.moves.states]).reshape(len(actions), -1)
    assert (rolls == rolls[0]).all() and len(set(rolls[0])) == 5
    assert found.is_sampled.all()


def test_draws_are_stratified_and_unbiased():
    game = Game(*PIG)
    state, totals = game.game.new_initial_state(), np.zeros(6)
    for key in range(600):
        found = game.rules.successors([state], [[0]], [Draws(3, key)])
        dice = np.array([each.history()[-1] for each in found.moves.states])
        assert (dice // 2).tolist() == [0, 1, 2]
        totals[dice] += found.weight
    np.testing.assert_allclose(totals / 600, 1 / 6, atol=0.02)


def test_a_win_is_played_against_the_policy():
    game = Game("env.game=tic_tac_toe")
    state = game.game.new_initial_state()
    for action in (0, 3, 1, 4):
        state.apply_action(action)
    assert game.look([state], value_scale=0.0).action[0] != 2
    assert game.look([state], value_scale=0.0, winning_return=1.0).action[0] == 2


@pytest.mark.parametrize("overrides", [PIG, ("env.game=backgammon",), ("env.game=hex",)])
def test_one_simulation_plays_the_move_with_the_best_value(overrides):
    game = Game(*overrides)
    states = game.positions(2, 3)
    output = game.deepen(states, num_simulations=1)
    for row, state in enumerate(states):
        qvalues = game.qvalues(state, 1)
        np.testing.assert_allclose(output.qvalues[row, [*qvalues]], [*qvalues.values()], atol=1e-6)
        assert qvalues[output.best_action[row]] == pytest.approx(max(qvalues.values()))


@pytest.mark.parametrize("num_frames", [1, 2])
def test_deepening_with_chance_is_expectimax(num_frames):
    game = Game("env.game=pig", f"env.num_stacked_frames={num_frames}")
    states = game.positions(6, 3)
    output = game.deepen(states, num_simulations=50, max_depth=2)
    for row, state in enumerate(states):
        expected = [*game.qvalues(state, 2).values()]
        np.testing.assert_allclose(output.qvalues[row], expected, atol=1e-6)
    assert (output.num_simulations <= 50).all() and (output.depth > 1.5).all()


def test_many_moves_are_all_valued_before_the_best_are_deepened():
    game = Game("env.game=hex")
    (state,) = game.positions(1, 4)
    output = game.deepen([state], num_simulations=3)
    shallow = game.qvalues(state, 1)
    best = sorted(shallow, key=shallow.get)[-2:]
    assert set(np.flatnonzero(output.visits[0] > 1)) == set(best)
    deep = {x: -DISCOUNT * max(game.qvalues(state.child(x), 1).values()) for x in best}
    assert output.best_action[0] == max(deep, key=deep.get)
    assert output.value[0] == pytest.approx(max(deep.values()), abs=1e-6)


def test_deepening_solves_endings_despite_arbitrary_values():
    game = Game("env.game=tic_tac_toe")
    states = game.positions(12, 4)
    actions = game.deepen(states, num_simulations=200).best_action
    shallow = game.deepen(states, num_simulations=1).best_action
    results = [{x: np.sign(q) for x, q in game.qvalues(each, 9).items()} for each in states]
    best = [max(each.values()) for each in results]
    assert [each[x] for each, x in zip(results, actions, strict=True)] == best
    assert [each[x] for each, x in zip(results, shallow, strict=True)] != best


def test_a_search_that_is_due_still_values_every_move():
    game = Game(*PIG)
    states = game.positions(3, 3)
    search = Deepening(game.lookahead(num_simulations=500), is_exact=True)
    output = search.run(*game.inputs(states), is_due=lambda: True)[1]
    np.testing.assert_array_equal(output.qvalues, game.deepen(states, num_simulations=1).qvalues)


def timed_search(game, state, num_values):
    """Searches as a move with a time does, on a clock that counts the network's values."""
    game.network.num_values = 0
    search = Deepening(game.lookahead(most_draws=2), is_exact=True)
    return search.run(
        *game.inputs([state]),
        num_simulations=10**6,
        is_due=lambda: game.network.num_values >= num_values,
    )[1]


@pytest.mark.parametrize("num_values", [100, 500, 2_000])
def test_a_search_with_dice_stops_soon_after_it_is_due(num_values):
    game = Game("env.game=backgammon")
    (state,) = game.positions(1, 0)
    timed_search(game, state, num_values)
    assert num_values <= game.network.num_values < num_values + 500


def test_an_interrupted_round_chooses_among_the_moves_that_it_has_finished():
    game = Game("env.game=backgammon")
    (state,) = game.positions(1, 0)
    output = timed_search(game, state, 5_000)
    visits, qvalues = output.visits[0], output.qvalues[0]
    assert set(visits) == {0, 1, 1 + 21}
    deepened = np.flatnonzero(visits > 1)
    assert 2 <= len(deepened) < 8
    assert output.best_action[0] == deepened[qvalues[deepened].argmax()]


def test_a_long_search_records_only_the_positions_that_it_has_deepened_most():
    game = Game("env.game=connect_four")
    search = Deepening(game.lookahead(num_simulations=1_000), is_exact=True)
    _, output, tree = search.run(*game.inputs(game.positions(1, 0)))
    assert output.num_simulations[0] > 990
    assert tree.depths.max() > 3
    assert tree.depths.size < 2_000  # it has valued about 7,000 moves


def test_deepening_ends_at_its_greatest_depth(monkeypatch):
    monkeypatch.setattr("muzero.inference.deepening.MAX_DEPTH", 3)
    game = Game("env.game=connect_four")
    search = Deepening(game.lookahead(num_simulations=60), is_exact=True)
    assert search.run(*game.inputs(game.positions(1, 0)))[2].depths.max() == 3


def test_equal_outcomes_are_expanded_once():
    game = Game("env.game=backgammon")
    (state,) = game.positions(1, 0)
    lookahead = game.lookahead(most_draws=2, num_simulations=80)
    output = Deepening(lookahead, is_exact=True).run(*game.inputs([state]))[1]
    assert set(output.visits[0]) == {0, 1, 1 + 21}  # OpenSpiel lists 36 rolls


def solved_pig(goal):
    """Returns the Q-values of rolling and holding, by (mover's points, opponent's, turn total)."""
    shape = goal, goal, goal + 7
    mine, theirs, total = np.indices(shape)
    values = np.zeros(shape)
    for _ in range(100):
        after = sum(np.roll(values, -die, axis=2) for die in range(2, 7))
        roll = DISCOUNT * (after - values[theirs, mine, 0]) / 6
        hold = -DISCOUNT * values[theirs, np.minimum(mine + total, goal - 1), 0]
        qvalues = np.where(mine + total >= goal, 1.0, [roll, hold])
        values = qvalues.max(axis=0)
    return np.moveaxis(qvalues, 0, -1)


def test_deepening_corrects_the_errors_of_noisy_values_in_pig():
    game, qvalues = Game("env.game=pig", "env.parameters.winscore=20"), solved_pig(20)

    def exact(frames):
        total, *points = frames[:, :-1].reshape(len(frames), 3, -1).argmax(axis=2).T
        return qvalues[*np.where(frames[:, -1], points[::-1], points), total]

    noise = game.network.values
    game.network.values = lambda frames: exact(frames).max(axis=1) + noise(frames)
    states = [each for each in game.positions(100, 7) if len(each.legal_actions()) == 2]
    true = exact(game.inputs(states)[0])

    def loss(num_simulations):
        chosen = game.deepen(states, num_simulations=num_simulations).best_action
        return np.mean(true.max(axis=1) - true[np.arange(len(true)), chosen])

    assert loss(1) > 0.01
    assert loss(16) < 0.001
