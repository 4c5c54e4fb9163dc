"""In matches between a run's own weights, each side searches what it would if it were loaded."""

from types import SimpleNamespace

import pytest

import muzero
from muzero.checkpoint import CheckpointManager
from muzero.cli.evaluate.ladder import play_ladder
from muzero.config.store import load_config
from muzero.evaluation.players import AgentPlayer
from muzero.inference.rules import RulesModel
from muzero.runtime import base, model_judge
from muzero.runtime.periodic_evaluation.run_off import run_off
from muzero.selfplay.model_errors import ErrorRates
from tests.own_games.test_switching import SHORT, TICTACTOE

pytestmark = pytest.mark.medium


def test_weights_keep_their_dynamics_in_ratings_run_offs_and_ladders(tmp_path, monkeypatch):
    update, select = model_judge.ModelJudge.update, AgentPlayer.select
    played = set()

    def accurate_from_step_12(judge, totals, step):
        judge._rates = lambda: ErrorRates(reward_error=0.0 if step >= 12 else 2.0)
        return update(judge, totals, step)

    def noting_select(player, states, seeds):
        model = player.agent.model
        played.add((model.version, "rules" if isinstance(model, RulesModel) else "learned"))
        return select(player, states, seeds)

    monkeypatch.setattr(model_judge.ModelJudge, "update", accurate_from_step_12)
    monkeypatch.setattr(model_judge, "INTERVAL", 0)
    monkeypatch.setattr(base, "play_model_match", lambda *_: True)  # this model would lose it
    monkeypatch.setattr(AgentPlayer, "select", noting_select)
    command = (*TICTACTOE, *SHORT, "runtime.overlap=false", "evaluation.elo=true")
    muzero.train(*command, "learner.num_steps=20", f"run_dir={tmp_path}")
    assert played == {(0, "rules"), (10, "rules"), (20, "learned")}
    played.clear()
    muzero.train(f"resume={tmp_path}", "learner.num_steps=30")
    assert played == {(10, "rules"), (20, "learned"), (30, "learned")}

    config = load_config(tmp_path)
    checkpoints = CheckpointManager(tmp_path / "checkpoints", 9)
    newest = {"evaluation/elo": 0.0, "evaluation/random/win_rate": 0.0}
    for config.evaluation.elo in (True, False):
        played.clear()
        checkpoints.mark_best(10)
        run_off(config, checkpoints, SimpleNamespace(best=1.0, newest=newest, newest_step=30), 30)
        assert played == {(10, "rules"), (30, "learned")}

    ladder = {"max_checkpoints": 2, "players": [], "anchor": "step 30", "games": 2}
    for overrides, first in (([], "rules"), (["search.dynamics=learned"], "learned")):
        played.clear()
        play_ladder(load_config(tmp_path, overrides), tmp_path, folder=tmp_path / "out", **ladder)
        assert played == {(5, first), (30, "learned")}
