"""A run of a `Dict` game has the tools of an OpenSpiel run."""

import json

import numpy as np
import pytest

import muzero
from muzero.cli.evaluate.command import main as evaluate
from muzero.cli.inspect import main as inspect
from muzero.cli.play import main as play
from muzero.config.store import load_config
from muzero.envs.interface import saved_layout
from muzero.layouts.board.layout import Board
from muzero.play.analyst import Analyst, RunCheckpoints
from muzero.play.insight import compare_lines
from muzero.play.session import Session
from muzero.play.view import view
from muzero.report.games import games_of
from muzero.runtime.assembly.components import Builder
from muzero.runtime.players import load_config_for_inference, load_player, open_checkpoint
from tests.own_games.games import after, game_of, id_of
from tests.play.browser import Browser, missing
from tests.play.served import serving
from tests.typed import run_as_command

pytestmark = pytest.mark.medium
SMALL = (
    *("runtime.overlap=false", "logger.tensorboard=false", "selfplay.num_games=8"),
    *("replay.min_size=32", "learner.batch_size=8", "search.num_simulations=4"),
    *("evaluation.games=4", "evaluation.num_simulations=4", "evaluation.interval=2"),
    *("learner.num_steps=4", "runtime.checkpoint_interval=2"),
)


def train(folder, name, *settings, **options):
    game = "env=gym", f"env.id={id_of(name)}"
    return muzero.train(*game, *SMALL, f"run_dir={folder}", *settings, **options)


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    folder = tmp_path_factory.mktemp("climb") / "run"
    train(folder, "Climb")
    return folder


def command(main, *arguments, folder, keys=""):
    return run_as_command(main, "command", *arguments, folder=folder, keys=keys).out


def session_of(run, **options):
    builder = Builder.of(load_config_for_inference(run))
    analyst = Analyst(builder, RunCheckpoints(run))
    return Session(analyst, builder.config.env, step=4, num_simulations=8, **options)


def test_run_is_rated_and_its_games_are_shown(run, tmp_path):
    last = json.loads((run / "metrics.jsonl").read_text().splitlines()[-1])
    assert {"evaluation/elo", "evaluation/random/win_rate"} <= last.keys()
    shown = games_of(run, 4)
    assert (shown["style"], shown["rows"], shown["columns"]) == ("planes", 4, 4)
    assert shown["games"][0]["positions"][0]["move"].count("-") >= 1
    assert "1. player -1: seed" in command(inspect, f"run={run}", "show=game", folder=tmp_path)
    assert "principal variation" in command(inspect, f"run={run}", "show=tree", folder=tmp_path)


@pytest.mark.parametrize("opponent", ["rollout:5", "alphabeta:1", "{run}"])
def test_run_meets_opponents(run, tmp_path, opponent):
    opponent = opponent.format(run=run)
    printed = command(evaluate, f"run={run}", f"opponent={opponent}", folder=tmp_path)
    report = json.loads(printed.splitlines()[-1])
    assert (report["opponent"], report["games_played"]) == (opponent, 4)


def test_ladder_rates_the_checkpoints(run, tmp_path):
    arguments = "ladder", f"run={run}", "games=2", "players=[random]", "anchor=random"
    printed = command(evaluate, *arguments, folder=tmp_path)
    players = [each["player"] for each in json.loads(printed.splitlines()[-1])["players"]]
    assert players[-2:] == ["step 4", "random"]


def test_player_moves_as_the_loaded_agent_does(run):
    agent = muzero.load_agent(run)
    states = [after(game_of("Climb"), seed) for seed in range(6)]
    expected = [
        agent.choose(x.node.observation, x.node.info, env=x.running().env).action for x in states
    ]
    assert load_player(run).select(states, range(6)) == expected


def test_run_of_another_game_is_no_opponent(run):
    with pytest.raises(ValueError, match="Choose a run of the same game"):
        load_player(run).select([after(game_of("Isolation"), 0)], [0])


def test_person_plays_in_the_terminal_with_undo_and_hints(run, tmp_path):
    session = session_of(run)
    name = session.legal_moves(session.position)[0].name
    printed = command(play, f"run={run}", folder=tmp_path, keys=f"{name}\nh\nu\nq\n")
    assert "The agent plays" in printed and "predicted line" in printed
    assert printed.count(session.position.board.as_text()) == 2


def test_analysis_follows_lines_in_the_real_game(run):
    session = session_of(run, side="second")
    session.play_agent(session.version)
    shown = view(session, 0)
    assert all(move["cells"] for move in shown["analysis"]["moves"])
    assert len(compare_lines(session, session.version, 0)["played"]) == 1


def test_resume_is_exact(run, tmp_path):
    class Stop(muzero.Callback):
        def on_log(self, step, metrics):
            return step < 2

    train(tmp_path / "run", "Climb", "runtime.log_interval=1", callbacks=[Stop()])
    assert open_checkpoint(tmp_path / "run").step < 4
    muzero.train(f"resume={tmp_path / 'run'}")
    whole, resumed = (open_checkpoint(x).tensors("acting") for x in (run, tmp_path / "run"))
    assert all(np.array_equal(whole[name], resumed[name]) for name in whole)


def test_export_matches_the_network(run, tmp_path):
    runtime = pytest.importorskip("onnxruntime")
    muzero.export_agent(run, tmp_path / "onnx", format="onnx")
    policy = runtime.InferenceSession(tmp_path / "onnx" / "policy.onnx")
    node = game_of("Climb").random_game(0, 3)
    given = {f"observation.{name}": part[None] for name, part in node.observation.items()}
    given |= {"to_play": np.array([1]), "action_mask": node.legal[None]}
    (value,) = policy.run(["expected_return"], given)
    choice = muzero.load_agent(run, num_simulations=0).choose(node.observation, node.info)
    assert value[0] == pytest.approx(choice.value, abs=1e-5)


def test_gatekeeping_and_the_rules_work(tmp_path):
    settings = "search.dynamics=rules", "gatekeeping.interval=2", "gatekeeping.games=2"
    run = train(tmp_path / "run", "Isolation", *settings)
    assert run.metrics["gatekeeping/accepted"][-1] + run.metrics["gatekeeping/rejected"][-1] >= 1


@pytest.mark.parametrize("dtype", ["int8", "uint8"])
def test_dict_of_counts_trains_exports_and_warm_starts(tmp_path, caplog, dtype):
    runtime = pytest.importorskip("onnxruntime")
    form = f"+env.kwargs.dtype={dtype}"
    first = train(tmp_path / "first", "Auction", form)
    run = train(tmp_path / "run", "Auction", form, f"init_from={first.folder}")
    assert "learner/exact_frames" in run.metrics
    assert "takes a fraction" not in caplog.text

    muzero.export_agent(run.folder, tmp_path / "onnx", format="onnx")
    agent = run.agent(num_simulations=0, overrides=["search.bfloat16=false"])  # like the export
    observation, info = agent.make_env().reset(seed=0)
    given = {f"observation.{name}": part[None] for name, part in observation.items()}
    given |= {"to_play": np.array([0]), "action_mask": info["action_mask"][None]}
    policy = runtime.InferenceSession(tmp_path / "onnx" / "policy.onnx")
    (value,) = policy.run(["expected_return"], given)
    assert value[0] == pytest.approx(agent.choose(observation, info).value, abs=1e-5)


def test_game_without_a_board_is_played_from_a_list(tmp_path):
    train(tmp_path / "run", "Race", "evaluation.opponents=[python:tests.own_games.games:rolls]")
    keys = "<b>roll</b>\n" * 10
    printed = command(play, f"run={tmp_path / 'run'}", folder=tmp_path, keys=keys)
    assert "<i>0</i> to 0" in printed and ("You won" in printed or "You lost" in printed)


@pytest.mark.slow
@pytest.mark.ray
@pytest.mark.filterwarnings("ignore::ResourceWarning")
@pytest.mark.filterwarnings("ignore::pytest.PytestUnraisableExceptionWarning")
def test_fleet_trains_and_rates(tmp_path):
    opponents = "evaluation.opponents=[random,python:tests.own_games.games:lowest]"
    run = train(tmp_path / "run", "Climb", "runtime=ray", opponents, "evaluation.elo=true")
    assert any(name.endswith("lowest/win_rate") for name in run.metrics)


@pytest.mark.slow
@pytest.mark.browser
@pytest.mark.skipif(bool(missing()), reason=missing() or "nothing is missing")
def test_whole_game_is_played_by_clicks(run):
    session = session_of(run)
    rng = np.random.default_rng(0)
    browser = Browser()
    try:
        with serving(session) as server:
            browser.page.goto(server.url)
            browser.wait("typeof game !== 'undefined' && game && !ui.busy")
            while not session.position.is_over:
                ply = len(session.moves)
                move = rng.choice(browser.value("game.legal"))
                for cell in move["cells"]:
                    if len(session.moves) == ply and not browser.value("ui.busy"):
                        browser.page.click(f"[data-cell='{cell}']")
                browser.wait(f"game.moves.length > {ply} && game.turn !== 'agent' && !ui.busy")
                assert session.moves[ply].action == move["action"]
            assert browser.text("#headline") in ("You won", "You lost")
            assert browser.errors == []
    finally:
        browser.close()


def test_a_warm_start_keeps_counts_although_a_board_is_now_found(tmp_path, monkeypatch):
    with monkeypatch.context() as earlier_release:
        earlier_release.setattr(Board, "detect", lambda _: "no board was found")
        first = train(tmp_path / "first", "Islands", "evaluation.games=0")
    run = train(tmp_path / "run", "Islands", "evaluation.games=0", f"init_from={first.folder}")
    assert saved_layout(load_config(run.folder).env).name == "counts"
