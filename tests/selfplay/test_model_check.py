"""The measurement of a model, tested on one that applies the true rules except for known faults."""

from types import SimpleNamespace

import numpy as np
import pytest
import torch

from mcts.base import ModelOutput, RootOutput
from muzero.config.environments import OpenSpielConfig
from muzero.envs.registry import make_env, make_rules
from muzero.envs.states import Draws
from muzero.selfplay import Totals, model_check
from muzero.selfplay.model_check import ModelCheck
from muzero.selfplay.model_errors import ErrorRates
from muzero.selfplay.turn import Turn

NUM_GAMES = 32


class Oracle:
    """Has the interface of `LocalModel`. A latent is a frame, and its value a function of that."""

    batch_size, discount = 7, 1.0

    def __init__(self, rules, fault):
        self.rules, self.fault = rules, fault
        self.spec = SimpleNamespace(num_actions=rules.spec.num_actions)
        size = int(np.prod(rules.spec.frame_shape))
        self.slab = torch.zeros(1, size)
        self.nodes = np.zeros((self.batch_size, 2, size), np.float32)
        self.weights = np.random.default_rng(0).normal(size=size)
        self.states = {}

    def know(self, states):
        for state, frame in zip(states, self.rules.frames(states), strict=True):
            self.states[np.float32(frame).tobytes()] = state.clone()

    def value(self, latent):
        return np.float32(0.4 * np.sin(latent @ self.weights))

    def roots(self, observation):
        latent = self.nodes[: len(observation), 0] = observation.reshape(len(observation), -1)
        logits = np.zeros((len(latent), self.spec.num_actions), np.float32)
        return RootOutput(logits, self.value(latent))

    def read_nodes(self, rows, nodes):
        return self.nodes[rows, nodes]

    def write_nodes(self, rows, nodes, latents):
        self.nodes[rows, nodes] = latents

    def recurrent(self, selection):
        edges = zip(selection.row, selection.action.tolist(), strict=True)
        results = [self.step(row, action) for row, action in edges]
        return ModelOutput(*(np.array(each, np.float32) for each in zip(*results, strict=True)))

    def step(self, row, action):
        """Returns the exact mean over chance, as a reward and the value of an afterstate."""
        state = self.states[self.nodes[row, 0].tobytes()]
        moves, _, weight, _ = self.rules.successors([state], [[action]], [Draws(64, 0)])
        latents = moves.frames.reshape(len(moves.frames), self.nodes.shape[2])
        goes_on = moves.turn != 0
        later = weight[goes_on] @ (moves.turn[goes_on] * self.value(latents))
        reward = weight @ moves.reward
        logits = np.zeros(self.spec.num_actions)
        if goes_on[0]:
            self.nodes[row, 1] = latents[0] + (self.fault == "states")
            if self.fault != "legal":
                logits[~self.rules.legal(moves.states[:1])[0]] = -np.inf
        if self.fault == "values":
            reward, later = -reward, -later
        return 0.0 if self.fault == "wins" else reward, 1.0, logits, later


def measured(game, fault=None, *, copies=True, fraction=1.0, **options):
    """Returns the totals of 24 random moves in each game, as if each had 10 simulations."""
    config = OpenSpielConfig(name=game, game=game)
    env, rules = make_env(config, NUM_GAMES), make_rules(config)
    model, totals, rng = Oracle(rules, fault), Totals(), np.random.default_rng(0)
    has_chance = rules.num_outcomes > 0
    check = ModelCheck(
        env, model, rules if copies else None, has_chance=has_chance, fraction=fraction, **options
    )
    step = env.reset(0)
    for _ in range(24):
        turn = Turn(step, step.frame.copy(), np.zeros(NUM_GAMES), 0, totals, env.spec.actions, 1)
        turn.action[:] = (rng.random(step.legal.shape) * step.legal).argmax(axis=1)
        totals.simulations += 10 * NUM_GAMES
        model.know(env.states(range(NUM_GAMES)))
        check.before_step(turn)
        step = env.step(turn.action)
        check.after_step(turn, step)
    return totals


@pytest.mark.parametrize("copies", [True, False])
def test_a_perfect_model_has_no_errors(copies):
    rates = ErrorRates.of(measured("tic_tac_toe", copies=copies))
    expected = ErrorRates(0, 0, 0, 0, regret=0) if copies else ErrorRates(0, 0, 0, 0, value_error=0)
    assert rates.measured == pytest.approx(expected.measured, abs=1e-6)


@pytest.mark.parametrize("copies", [True, False])
@pytest.mark.parametrize(
    ("fault", "wrong"),
    [("states", {"wrong_states": 1}), ("wins", {"reward_error": 1, "missed_wins": 1})],
)
def test_each_fault_shows_in_its_own_rates(fault, wrong, copies):
    rates = ErrorRates.of(measured("tic_tac_toe", fault, copies=copies))._replace(
        regret=None, value_error=None
    )
    assert rates.measured == pytest.approx(ErrorRates(0, 0, 0, 0).measured | wrong, abs=1e-6)


def test_illegal_moves_count_by_their_probability():
    # A uniform policy puts n/9 on the occupied squares after n moves, of which there are 1 to 8.
    rates = ErrorRates.of(measured("tic_tac_toe", "legal"))
    assert 2 / 9 < rates.policy_error < 5 / 9
    assert list(rates.faults().measured) == ["policy_error"]


def test_chance_is_judged_by_the_mean_over_its_outcomes():
    right, wrong = (ErrorRates.of(measured("pig(winscore=12)", x)) for x in (None, "values"))
    assert right.wrong_states is None and right.policy_error is None
    assert right.regret == pytest.approx(0, abs=1e-6)
    assert wrong.regret == pytest.approx(2)  # of two moves, the worse one is twice as far below


def test_without_copies_a_model_with_chance_is_compared_with_ignoring_the_move():
    game = "pig(winscore=12)"
    right, wrong = (ErrorRates.of(measured(game, x, copies=False)) for x in (None, "values"))
    assert list(right.measured) == ["value_error"] and right.value_error < 1.0
    assert list(wrong.faults().measured) == ["value_error"]


def test_the_work_is_a_fraction_of_the_search():
    totals = measured("tic_tac_toe", fraction=0.2)
    one_check = 2 * 9 * NUM_GAMES
    assert 0.2 * totals.simulations <= totals.check_work < 0.2 * totals.simulations + one_check


def test_a_model_that_has_passed_is_checked_on_a_quarter_of_the_positions():
    usual, passed = (measured("tic_tac_toe", fraction=0.5, has_passed=x) for x in (False, True))
    assert passed.checked_positions == pytest.approx(usual.checked_positions / 4, abs=NUM_GAMES)
    assert passed.checked_positions > NUM_GAMES


def test_the_work_slows_down_after_the_early_simulations(monkeypatch):
    monkeypatch.setattr(model_check, "EARLY_SIMULATIONS", 24 * 10 * NUM_GAMES // 16)
    totals = measured("tic_tac_toe")
    assert totals.simulations / 4 <= totals.check_work < totals.simulations / 4 + 2 * 9 * NUM_GAMES


@pytest.mark.parametrize("copies", [True, False])
def test_wrong_legal_moves_count_only_for_a_search_that_needs_them(copies):
    def rates(fault, **options):
        return ErrorRates.of(measured("tic_tac_toe", fault, copies=copies, **options))

    assert rates("legal").wrong_legal is None
    assert rates(None, needs_legal=True).wrong_legal == 0
    assert rates("legal", needs_legal=True).faults().wrong_legal == 1
