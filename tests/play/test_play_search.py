"""The search for single positions, in `Agent.choose`, the page and the engines."""

import itertools

import numpy as np
import pyspiel
import pytest
import torch
from open_spiel.python.algorithms.minimax import alpha_beta_search

import muzero
from muzero.config.compose import compose
from muzero.config.store import load_config
from muzero.inference.local import LocalModel
from muzero.network.base import ILLEGAL_PENALTY
from muzero.play.analyst import Analyst, RunCheckpoints
from muzero.play.errors import RequestError
from muzero.play.session import Session
from muzero.runtime.assembly.components import Builder
from muzero.storage.runs import run_folder
from tests.runtime.runs import save_untrained

OTHELLO = "builtin:othello"
LEAVES = ["evaluation.play_leaves=16"]


def after(name, *moves):
    state = pyspiel.load_game(name).new_initial_state()
    for move in moves:
        state.apply_action(move)
    return state


def simulations(agent, state, seconds=600.0):
    before = agent.effort.simulations
    choice = agent.choose(state, seconds=seconds)
    return choice, agent.effort.simulations - before


@pytest.fixture(autouse=True)
def small_trees(monkeypatch):
    monkeypatch.setattr("muzero.evaluation.agent.MAX_SIMULATIONS", 64)


@pytest.fixture(scope="module")
def loaded():
    return muzero.load_agent(OTHELLO, num_simulations=64, batch_size=1, overrides=LEAVES)


@pytest.fixture(scope="module")
def latent(tmp_path_factory):
    """The directory of an untrained Connect Four agent with a latent model."""
    folder = tmp_path_factory.mktemp("latent")
    save_untrained(compose(["experiment=connect_four_latent"]), folder)
    return folder


@pytest.fixture
def agent(loaded):
    loaded.reset()
    return loaded


def test_the_tree_below_both_moves_is_kept_until_reset(agent):
    state = after("othello", 19)
    first, made = simulations(agent, state)
    assert made == sum(first.visits.values()) == 64
    own, reply = first.tree.line(first.tree.children(0)[0], 2)
    state = state.child(first.tree.move(own)).child(first.tree.move(reply))

    agent.act([after("othello")])  # batches have their own trees
    second, made = simulations(agent, state)
    assert made == 64 - (first.tree.visits[reply] - 1) < 64
    assert sum(second.visits.values()) == 64
    assert set(second.visits) == set(state.legal_actions())
    agent.reset()
    assert simulations(agent, state)[1] == 64


@pytest.mark.parametrize(
    ("first", "second"), [([19, 26], None), ([19, 26], [26, 37]), (None, [19])]
)
def test_other_allowed_moves_get_a_new_search(loaded, first, second):
    def visits(allowed):
        state = after("othello")
        seen = loaded.translator.position(state, {})
        legal = seen.legal & np.isin(np.arange(65), allowed or state.legal_actions())
        _, output = search.run(seen.observation, legal, seen.states, seen.line, 64, None)
        return output.visits.tolist(), output.num_simulations.tolist()

    search = loaded.actor.play_search
    search.forget()
    expected = visits(second)
    search.forget()
    visits(first)
    assert visits(second) == expected


def test_another_line_or_new_weights_start_a_new_tree(agent):
    simulations(agent, after("othello", 19))
    assert simulations(agent, after("othello", 26))[1] == 64
    assert simulations(agent, after("othello", 26))[1] == 0
    agent.model.network.version += 1
    assert simulations(agent, after("othello", 26))[1] == 64


def test_a_latent_model_keeps_no_tree_that_it_only_imagined(latent):
    agent = muzero.load_agent(latent, overrides=LEAVES)
    move = simulations(agent, after("connect_four"))[0].action
    assert simulations(agent, after("connect_four", move))[1] == 64


def test_a_model_of_changes_keeps_the_tree_that_it_predicted():
    agent = muzero.load_agent("builtin:connect_four", overrides=LEAVES)
    first = simulations(agent, after("connect_four"))[0]
    made = simulations(agent, after("connect_four", first.action))[1]
    assert made == 64 - (first.visits[first.action] - 1) < 64


@pytest.mark.parametrize(("error", "is_kept"), [(0.05, True), (0.5, False)])
def test_bfloat16_latents_are_compared_by_value(latent, error, is_kept):
    overrides = ["search.bfloat16=true", "search.backend=torch"]
    agent = muzero.load_agent(latent, batch_size=1, overrides=overrides)
    search = agent.actor.play_search
    seen = agent.translator.position(after("connect_four"), {})
    search.run(seen.observation, seen.legal, None, seen.line, 4, None)
    assert search._model.slab.dtype == torch.bfloat16

    with torch.inference_mode():
        search._model.slab[0] += error
    _, output = search.run(seen.observation, seen.legal, None, seen.line, 4, None)
    assert output.num_simulations[0] == (0 if is_kept else 4)


def test_the_rules_prove_an_endgame(agent):
    state = after("othello")
    while str(state).count("-") > 3:
        state.apply_action(state.legal_actions()[0])
    player = state.current_player()
    choice, made = simulations(agent, state)
    exact, _ = alpha_beta_search(state.get_game(), state, maximizing_player_id=player)
    assert made < 64
    assert choice.value == pytest.approx(exact, abs=0.1)


def test_the_time_ends_a_search(agent, monkeypatch):
    clock = itertools.count()
    monkeypatch.setattr("muzero.evaluation.agent.time.monotonic", lambda: next(clock))
    assert 4 < simulations(agent, after("othello"), seconds=4)[1] < 30
    with pytest.raises(ValueError, match="seconds=0: must be above 0"):
        agent.choose(after("othello"), seconds=0)


def test_a_time_gets_the_search_for_play_unless_simulations_are_given(monkeypatch):
    monkeypatch.setattr("muzero.evaluation.agent.MAX_SIMULATIONS", 70)
    assert simulations(muzero.load_agent(OTHELLO), after("othello"))[1] == 70
    assert simulations(muzero.load_agent(OTHELLO, num_simulations=8), after("othello"))[1] == 8


def test_moves_that_a_learned_model_rules_out_are_never_searched(latent, monkeypatch):
    recurrent = LocalModel.recurrent
    below_root = []

    def with_one_legal_move(model, selection):
        below_root.extend(selection.action[selection.parent > 0])
        output = recurrent(model, selection)
        output.prior_logits[:, 1:] -= ILLEGAL_PENALTY
        return output

    monkeypatch.setattr(LocalModel, "recurrent", with_one_legal_move)
    simulations(muzero.load_agent(latent), after("connect_four"))
    assert set(below_root) == {0}


def test_settings_of_the_search_of_training_select_it():
    few = "search.max_num_considered_actions=2"
    visits = simulations(muzero.load_agent(OTHELLO, overrides=[few]), after("othello"))[0].visits
    assert sorted(visits.values()) == [0, 0, 32, 32]


def test_a_number_of_simulations_gets_the_search_of_training(agent):
    state = after("othello", 19)
    former = muzero.load_agent(OTHELLO, num_simulations=64)
    assert agent.choose(state).visits == former.choose(state).visits


def test_an_unsupported_run_names_the_setting():
    with pytest.raises(ValueError, match=r"play_leaves=8 is not supported.*max_depth.*set it to 0"):
        muzero.load_agent(OTHELLO, overrides=["search.max_depth=2", "evaluation.play_leaves=8"])


def test_the_page_takes_seconds_or_simulations():
    folder = run_folder(OTHELLO)
    config = load_config(folder, LEAVES)
    clock = itertools.count()
    analyst = Analyst(Builder.of(config), RunCheckpoints(folder), clock=lambda: next(clock))
    session = Session(analyst, config.env, step=analyst.checkpoints.steps()[-1], num_simulations=8)
    assert session.analyse(session.version).made == 8

    session.change(session.version, seconds=6.0)
    assert 8 < session.analyse(session.version).made <= 6 * 16
    session.change(session.version, num_simulations=5)
    assert (session.seconds, session.analyse(session.version).made) == (None, 5)
    with pytest.raises(RequestError, match="seconds=31: must be between 0 and 30"):
        session.change(session.version, seconds=31.0)
