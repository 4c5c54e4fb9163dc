"""A backgammon agent makes mirrored moves in mirrored positions, through every interface."""

import json
from pathlib import Path

import numpy as np
import pytest

import muzero
from muzero.checkpoint import CheckpointManager
from muzero.cli.export import ExportArguments, export
from muzero.cli.inspect import InspectArguments, inspect
from muzero.config.store import save_config
from muzero.deploy.description import describe
from muzero.deploy.preprocessing import Preprocessing
from muzero.envs.single import make_single
from muzero.play.analyst import Analyst
from muzero.play.insight import compare_lines
from muzero.play.position import MadeMove
from muzero.play.session import Session
from muzero.runtime.players import agent_player
from tests.envs.backgammon import mirrored_action, twin_positions
from tests.play.games import TwoCheckpoints, make_builder

SETTINGS = (
    "env=backgammon",
    "env.num_stacked_frames=2",
    "network=mlp",
    "network.hidden_sizes=[16]",
    "network.latent_size=16",
    "evaluation.num_simulations=24",
)
STATES, TWINS = (positions[:12] for positions in twin_positions(0))


def mirrored(actions) -> list[int]:
    return [mirrored_action(*each) for each in zip(STATES, TWINS, map(int, actions), strict=True)]


@pytest.fixture(scope="module")
def builder():
    return make_builder(*SETTINGS)


@pytest.fixture(scope="module")
def run(builder, tmp_path_factory) -> Path:
    folder = tmp_path_factory.mktemp("run")
    save_config(builder.config, folder)
    with CheckpointManager(folder / "checkpoints") as manager:
        manager.save(5, {"acting": dict(TwoCheckpoints(builder).load(5)[0])})
    return folder


@pytest.fixture(scope="module")
def agent(run, tmp_path_factory):
    folder = tmp_path_factory.mktemp("export") / "agent"
    export(ExportArguments(run=str(run), to=str(folder)), [])
    return muzero.load_agent(folder)


def test_exported_agent_and_match_player_use_open_spiel_actions(agent, builder) -> None:
    actions = agent.act(STATES).tolist()
    assert all(a in state.legal_actions() for a, state in zip(actions, STATES, strict=True))
    assert agent.act(TWINS).tolist() == mirrored(actions)
    assert agent.judge(STATES)[0].tolist() == actions
    masks = [state.legal_actions_mask() for state in STATES]
    assert agent.act(STATES, masks).tolist() == actions
    assert agent_player(builder, agent).select(STATES, [0] * len(STATES)) == actions
    for policy in agent.policies(STATES, None):
        np.testing.assert_array_equal(policy > 0, np.array(masks) > 0)


def test_choose_reports_open_spiel_actions(agent) -> None:
    for state, twin in zip(STATES[:4], TWINS, strict=False):
        own, other = agent.choose(state), agent.choose(twin)
        assert other.action == mirrored_action(state, twin, own.action)
        assert sorted(own.policy) == state.legal_actions()
        assert other.visits == {mirrored_action(state, twin, a): n for a, n in own.visits.items()}
        for choice in (own, other):
            tree = choice.tree
            assert all(choice.visits[tree.names[n]] == tree.visits[n] for n in tree.children(0))


def test_make_env_works_with_choose_and_act(agent) -> None:
    env = agent.make_env()
    observation, info = env.reset(seed=0)
    before, players = observation, set()
    for _ in range(6):
        assert observation in env.observation_space and observation[-1] == info["to_play"]
        action = agent.choose(observation, info).action
        stacked = np.concatenate([before, observation])[None]
        assert agent.act(stacked, [info["action_mask"]]).tolist() == [action]
        history, before = info["state"].history(), observation
        players.add(info["to_play"])
        observation, *_, info = env.step(action)
        assert info["state"].history()[: len(history) + 1] == [*history, action]
    assert players == {0, 1}


def test_play_page_analyses_and_plays_open_spiel_actions(builder, agent) -> None:
    analyst = Analyst(builder, TwoCheckpoints(builder))
    for state, twin in zip(STATES[:2], TWINS, strict=False):
        own, other = (analyst.analyse(each, 5, 24) for each in (state, twin))
        assert own.best_action == own.move == agent.choose(state).action
        actions = state.legal_actions()
        assert np.flatnonzero(own.legal).tolist() == actions
        counterparts = [mirrored_action(state, twin, action) for action in actions]
        for action, counterpart in zip(actions, counterparts, strict=True):
            assert own.numbers_of(action) == other.numbers_of(counterpart)
        assert analyst.analyse(state, 5, 24, allowed=actions[:1]).best_action == actions[0]
        unrolled = [
            analyst.unroll(each, [MadeMove(a, "", "", [], each.current_player(), 0.0, False)], 5)
            for each, a in ((state, actions[0]), (twin, counterparts[0]))
        ]
        assert unrolled[0] == unrolled[1]
    session = Session(analyst, builder.config.env, side="watch", step=5, num_simulations=24)
    for ply in range(4):
        session.play_agent(session.version)
        assert compare_lines(session, session.version, ply)["imagined"][0]["status"] == "legal"
    assert {move.player for move in session.moves} == {0, 1}


def test_inspect_names_the_moves_of_player_1(run, capsys) -> None:
    state = next(each for each in (STATES[0], TWINS[0]) if each.current_player() == 1)
    arguments = {"run": str(run), "show": "tree", "simulations": 8, "moves": state.history()}
    inspect(InspectArguments(**arguments, format="json"), [])
    actions = [child["action"] for child in json.loads(capsys.readouterr().out)["children"]]
    assert actions and set(actions) <= set(state.legal_actions())
    inspect(InspectArguments(**arguments), [])
    printed = capsys.readouterr().out
    assert all(state.action_to_string(action) in printed for action in actions)


def test_onnx_description_lists_the_actions_of_player_1(builder) -> None:
    with make_single(builder.config.env) as env:
        steps = Preprocessing.of(builder.config.env, builder.spec, env)
    table, state = describe(builder, 0, steps, None)["player_1_actions"], STATES[0]
    actions = state.legal_actions()
    assert [table[a] for a in actions] == [mirrored_action(state, TWINS[0], a) for a in actions]
