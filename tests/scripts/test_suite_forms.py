"""An agent of one form of a game meets those of the other forms."""

import importlib
from pathlib import Path

import pytest

import muzero
from muzero.config.environments import GymConfig
from muzero.envs.registry import describe_env, make_game
from muzero.runtime.players import load_player

DOTS = "suite.own_games:SuiteDots-v0"


@pytest.mark.medium
def test_an_agent_with_stacked_frames_moves_alike_in_another_form(tmp_path, monkeypatch):
    monkeypatch.syspath_prepend(Path(__file__).parents[2] / "scripts")
    run = muzero.train(
        *("env=gym", f"env.id={DOTS}", "+env.kwargs.form=prepared", "evaluation=none"),
        *("debug=smoke", "runtime.overlap=false", f"run_dir={tmp_path / 'run'}"),
        "search.dynamics=learned",  # the rival has no state of its own form to copy
    )
    agent = run.agent()
    rival = importlib.import_module("suite.rollouts").OtherForm(agent)
    assert rival.num_frames == 2

    written = describe_env(GymConfig(id=DOTS, name=DOTS, num_players=2))
    states = [make_game(each).new_initial_state() for each in (written, agent.env_config)]
    player = load_player(run.folder)
    action = 0  # the seed of the game
    for _ in range(20):
        states = [state.child(action) for state in states]
        (action,) = rival.select(states[:1], [0])
        assert player.select(states[1:], [0]) == [action]
