"""A two-player run searches the rules until its learned model is accurate."""

import logging
import shutil
from contextlib import closing
from copy import deepcopy

import pytest
import torch

import muzero
from muzero.config.compose import Composer
from muzero.config.store import load_config
from muzero.inference.rules import RulesModel
from muzero.report.dynamics import Change, changes_of
from muzero.runtime import model_judge
from muzero.runtime.assembly.components import Builder
from muzero.runtime.assembly.lookahead import deepens_in_model
from muzero.runtime.fleet.messages import SELFPLAY
from muzero.runtime.fleet.models import OwnModels
from muzero.runtime.fleet.shard import ReplayShard
from muzero.runtime.fleet.worker import SearchWorker
from muzero.runtime.revision import Revision
from muzero.selfplay.model_errors import ErrorRates
from muzero.train.resolve.order import Resolver
from muzero.weights import to_arrays
from tests.grids.test_runs import weights
from tests.own_games.games import TicTacToe, id_of
from tests.runtime.fleet.roles import FleetCalls, Store, lease

TICTACTOE = ("env=open_spiel", "env.game=tic_tac_toe")
PIG = ("env=open_spiel", "env.game='pig(winscore=12)'")
OWN = ("env=gym", f"env.id={id_of('TicTacToe')}")
SHORT = (
    *("seed=0", "logger.tensorboard=false", "selfplay.num_games=16", "replay.min_size=64"),
    *("learner.batch_size=32", "learner.num_steps=30", "replay.samples_per_insert=2"),
    *("runtime.log_interval=5", "runtime.checkpoint_interval=5", "runtime.checkpoints_kept=9"),
    *("evaluation.games=2", "evaluation.interval=10", "evaluation.num_simulations=4"),
    "evaluation.opponents=[random]",
)
ACCURATE = range(8, 18)
"""The learner steps at which the scripted model is accurate."""


def resolved(*command):
    resolver = Resolver()
    return resolver.complete(resolver.adapt(Composer([*command])))


@pytest.fixture
def scripted(monkeypatch):
    """Replaces only the outcome of the measurements, so that a short run switches twice."""
    update = model_judge.ModelJudge.update

    def scripted_update(judge, totals, step):
        judge._rates = lambda: ErrorRates(reward_error=0.0 if step in ACCURATE else 2.0)
        return update(judge, totals, step)

    monkeypatch.setattr(model_judge.ModelJudge, "update", scripted_update)
    monkeypatch.setattr(model_judge, "INTERVAL", 0)


def test_a_new_run_begins_with_the_rules_and_trains_as_for_the_learned_model():
    free, learned = resolved(*PIG), resolved(*PIG, "search.dynamics=learned")
    search = free.search
    assert (search.dynamics, search.switches_dynamics) == ("rules", True)
    assert (search.max_depth, search.max_learned_depth) == (None, learned.search.max_depth)
    assert (free.network, free.learner) == (learned.network, learned.learner)
    assert not learned.search.switches_dynamics and learned.selfplay.model_check_fraction > 0


@pytest.mark.parametrize(
    ("command", "reason"),
    [
        ((*TICTACTOE, "replay.max_env_steps=5000"), "replay.max_env_steps"),
        ((*TICTACTOE, "reanalyze=on"), "reanalyze"),
        ((*TICTACTOE, "search.pipelined=true"), "search.pipelined"),
        ((*TICTACTOE, "runtime=ray", "runtime.inference=central"), "runtime.inference"),
        pytest.param(
            ("env=gym", f"env.id={id_of('Locked')}"), "cannot copy", marks=pytest.mark.medium
        ),
    ],
)
def test_an_obstacle_selects_the_learned_model_with_a_reason(command, reason, caplog):
    with caplog.at_level(logging.INFO):
        search = resolved(*command).search
    assert (search.dynamics, search.switches_dynamics) == ("learned", False)
    [note] = [each for each in caplog.messages if "learned model from the start" in each]
    assert reason in note


@pytest.mark.parametrize(
    "command", [(*TICTACTOE, "search.dynamics=rules"), ("experiment=tictactoe",)]
)
def test_explicit_rules_and_recipes_neither_switch_nor_measure(command):
    config = resolved(*command)
    assert not config.search.switches_dynamics and config.selfplay.model_check_fraction == 0


@pytest.mark.medium
@pytest.mark.parametrize(
    "command",
    [
        (*OWN, "runtime.overlap=false", "gatekeeping.interval=6", "gatekeeping.games=2"),
        (*TICTACTOE, "runtime.overlap=false", "selfplay.reuse_subtree=true"),
        (
            *TICTACTOE,
            "runtime.overlap=false",
            "league=past",
            "league.max_copy_steps=5",
            "league.min_copy_steps=5",
            "league.exchange_interval=5",
        ),
        (*PIG, "runtime.overlap=true"),
    ],
    ids=["gatekeeping", "subtrees", "league", "chance"],
)
def test_a_run_switches_both_ways_and_resumes_exactly(command, scripted, tmp_path):
    whole = muzero.train(*command, *SHORT, f"run_dir={tmp_path / 'whole'}")
    changes = changes_of(whole.folder, 30)
    assert [change.dynamics for change in changes] == ["rules", "learned", "rules"]
    log = (whole.folder / "train.log").read_text()
    assert all(str(change) in log for change in changes[1:])

    # As after a crash: config.yaml has changed since the newest checkpoint.
    crashed = shutil.copytree(whole.folder, tmp_path / "crashed")
    checkpoints = sorted((crashed / "checkpoints").glob("step_*"))
    kept = next(x for x in checkpoints if int(x.name[5:]) > changes[1].learner_step)
    step = int(kept.name[5:])
    assert step < changes[2].learner_step
    assert not isinstance(muzero.load_agent(crashed, step=step).model, RulesModel)
    exported = muzero.export_agent(crashed, tmp_path / "agent", step=step)
    assert load_config(exported.folder).search.dynamics == "learned"
    assert str(changes[1]) in (exported.folder / "README.md").read_text()
    if "league=past" in command:  # its directory holds the later snapshots
        return
    for later in checkpoints[checkpoints.index(kept) + 1 :]:
        shutil.rmtree(later)
    resumed = muzero.train(f"resume={crashed}")
    torch.testing.assert_close(weights(resumed), weights(whole), rtol=0, atol=0)
    assert changes_of(crashed, 30) == changes


@pytest.mark.medium
def test_an_agent_whose_model_failed_acts_with_and_without_the_game(tmp_path, caplog, monkeypatch):
    monkeypatch.setattr(model_judge, "INTERVAL", 32)  # on some CPUs, the run checks fewer than 64
    run = muzero.train(*OWN, *SHORT, "runtime.overlap=false", f"run_dir={tmp_path / 'run'}")
    assert changes_of(run.folder, 30) == [Change(0, "rules", ErrorRates())]
    report = (run.folder / "report.html").read_text()
    assert "The search used the rules in all 30 learner steps. In its last measurement" in report

    agent, game = muzero.load_agent(run.folder, num_simulations=64), TicTacToe()
    game.reset(seed=0)
    for move in (0, 3, 1, 4):
        observation, *_, info = game.step(move)
    caplog.clear()
    assert agent.choose(observation, info, env=game).action == 2  # it wins
    assert not caplog.messages
    learned = muzero.load_agent(
        run.folder, num_simulations=64, overrides=["search.dynamics=learned"]
    )
    choice, expected = (each.choose(observation, info) for each in (agent, learned))
    assert choice.visits == expected.visits and choice.value == pytest.approx(expected.value)
    alone = choice.action
    assert agent.act([observation], [info["action_mask"]], to_play=[0]).tolist() == [alone]
    assert sum("env=env" in each for each in caplog.messages) == 1

    for setting in ("search.dynamics=learned", "replay.max_env_steps=9000"):
        search = load_config(run.folder, [setting]).search
        assert (search.dynamics, search.switches_dynamics) == ("learned", False)


@pytest.mark.medium
def test_a_fleet_worker_continues_its_games_with_the_other_dynamics():
    config = resolved(*TICTACTOE, *SHORT, "runtime=ray", "runtime.num_workers=1")
    builder = Builder.of(config)
    store = Store(1, to_arrays(builder.network().state_dict()))
    calls = FleetCalls(ReplayShard(config, builder.spec, 0, 1, 0))
    with closing(SearchWorker(deepcopy(config), 0, 0, calls, OwnModels())) as worker:
        for dynamics in ("rules", "learned", "rules"):
            revision = Revision.of(config)._replace(dynamics=dynamics)
            report = worker.work(lease(SELFPLAY, store, amount=12, revision=revision))
            assert isinstance(worker._groups[0].model, RulesModel) == (dynamics == "rules")
            assert report.version == 1
            assert 0 < report.totals.checked_positions < report.totals.env_steps


@pytest.mark.slow
def test_the_model_of_a_simple_game_earns_its_place(tmp_path):
    command = ("seed=0", "learner.num_steps=600", "evaluation.games=0", "runtime.overlap=false")
    run = muzero.train(*TICTACTOE, *command, f"run_dir={tmp_path / 'run'}")
    _, change = changes_of(run.folder, 600)
    assert change.dynamics == "learned" and change.learner_step < 300


@pytest.mark.parametrize(
    ("command", "needs_legal"),
    [
        ("env=open_spiel env.game=nim", True),
        ("env=open_spiel env.game=nim search.max_depth=1", False),
        ("env=open_spiel env.game=pig", False),
        ("env=open_spiel env.game=tic_tac_toe", False),
    ],
)
def test_legal_moves_are_judged_if_the_agent_deepens_in_its_model(command, needs_legal):
    config = resolved(*command.split())
    assert deepens_in_model(config, Builder.of(config).spec) == needs_legal
