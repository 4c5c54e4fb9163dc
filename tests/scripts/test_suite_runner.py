"""The benchmark runner builds the right jobs, and trains and scores every kind of task."""

import importlib
import json
import shlex
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

import gymnasium
import pytest

import muzero
from muzero.config.algorithms import algorithm_of
from muzero.config.compose import compose_unchecked
from muzero.config.store import load_config
from tests.config.typed_commands import commands

SCRIPTS = Path(__file__).parents[2] / "scripts"
SMOKE = (
    "debug=smoke learner.num_steps=6 learner.warmup_steps=0 learner.batch_size=16 "
    "replay.min_size=64 selfplay.num_games=4 logger.progress=none logger.tensorboard=false"
)


@pytest.fixture
def suite(monkeypatch):
    monkeypatch.syspath_prepend(SCRIPTS)
    names = ("runner", "task", "tasks", "trial")
    modules = {name: importlib.import_module(f"suite.{name}") for name in names}
    return SimpleNamespace(command=importlib.import_module("bench_suite"), **modules)


def jobs_of(suite, arguments):
    return suite.command.jobs_of(suite.command.parse(shlex.split(arguments)))


def test_documented_commands_are_accepted(suite):
    lines = commands(program="python scripts/bench_suite.py")
    assert lines
    for line in lines:
        assert jobs_of(suite, line.removeprefix("python scripts/bench_suite.py")), line


@pytest.mark.parametrize(
    ("line", "count", "last"),
    [
        ("Pig --agents rules --minutes 2", 2, ("Pig", "rules", "2min", 2, ())),
        ("kuhn --seeds 4 --set a=1", 1, ("kuhn", "seats", "5min", 4, ("a=1",))),
        ("efficientzero --seeds 7", 8, ("Rain", "curl", "steps", 7, ())),
        ("Taxi Pong --steps 90 --seeds 1", 9, ("Pong", "no_model", "90steps")),
    ],
)
def test_arguments_select_the_jobs(suite, line, count, last):
    jobs = jobs_of(suite, line)
    assert len(jobs) == count and jobs[-1][: len(last)] == last


@pytest.mark.parametrize(
    ("words", "message"),
    [
        ("Taxi --agents rules", "unknown agent rules; these tasks have muzero"),
        ("Rain --budget time", "Rain has no time budget"),
        ("Pig --budget steps", "Pig has no step budget"),
        ("Taxi --minutes 0", "--minutes must be above 0"),
    ],
)
def test_invalid_arguments_are_rejected(suite, capsys, words, message):
    with pytest.raises(SystemExit):
        suite.command.parse(words.split())
    assert message in capsys.readouterr().err


def test_task_names_are_unique(suite):
    groups = suite.tasks.GROUPS
    assert sum(map(len, groups.values())) + len(groups) == len(groups | suite.tasks.TASKS)


def test_good_scores_are_the_registered_thresholds_or_say_why_not(suite):
    assert suite.tasks.TASKS["Hopper"].good == (3_800, suite.tasks.REGISTERED)
    for name, task in suite.tasks.TASKS.items():
        spec = task.env and gymnasium.registry.get(task.env.id)
        if spec and spec.reward_threshold not in (None, task.good and task.good.score):
            assert "registered" in task.good.source, name


def test_result_of_a_changed_variant_is_not_reused(suite, tmp_path, monkeypatch):
    job = suite.task.Job("Pong", "no_model", "steps", 1)
    path = Path(f"{job.run_dir(tmp_path)}.json")
    path.parent.mkdir(parents=True)
    path.write_text(json.dumps({"score": 3.0} | suite.runner._conditions(job)))
    assert suite.runner.saved_result(job, tmp_path) == {"score": 3.0}
    monkeypatch.setitem(suite.tasks.TRAINER, "no_model", "learner.imagination_weight=2")
    with pytest.raises(SystemExit, match="other settings"):
        suite.runner.saved_result(job, tmp_path)


def test_held_out_episodes_have_their_own_seeds(suite, tmp_path):
    job = suite.task.Job("Acrobot", "muzero", "steps", 1)
    trial, first = suite.trial.Trial(job, suite.tasks.TASKS["Acrobot"], tmp_path), []

    def act(steps):
        first.append([observation.tolist() for observation, _ in steps])
        return [1] * len(steps)

    assert trial.returns(act, range(2, 4)) == [-500.0, -500.0]
    env = gymnasium.make("Acrobot-v1")
    assert first[0] == [env.reset(seed=seed)[0].tolist() for seed in (10_002, 10_003)]


@pytest.mark.slow
def test_settings_of_every_variant_exist(suite, tmp_path):
    tasks = suite.tasks.TASKS.items()
    for name, task in {(x.settings, *x.agents): (name, x) for name, x in tasks}.values():
        trial = suite.trial.Trial(suite.task.Job(name, "", "steps", 1), task, tmp_path)
        for agent in (agent for agent in task.agents.values() if isinstance(agent, str)):
            compose_unchecked(trial.settings(*agent.split()))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("words", "measure"),
    [
        ("FrozenLake --agents muzero --steps 200", "score_without_search"),
        ("MountainCar --agents muzero --steps 200 --set env.num_stacked_frames=2", "score"),
        ("Pig --agents rules --opponents random --minutes 0.1", "points"),
        ("kuhn --minutes 0.02", "exploitability"),
        ("Three-v0 --minutes 0.02", "score"),
        ("Rain --agents no_priorities", "score"),
        ("CartPoleRace --agents muzero", "best_score"),
        pytest.param(
            "OfflineSensors --agents muzero --steps 300",
            "standard_error",
            # Minari leaves its temporary directories to the garbage collector.
            marks=pytest.mark.filterwarnings("ignore:Implicitly cleaning up:ResourceWarning"),
        ),
        ("GoRules --agents reference no_features --minutes 0.02", "seconds"),
        ("league --agents league --set runtime.checkpoint_interval=3", "seconds"),
    ],
)
def test_each_kind_of_task_is_trained_and_scored(
    suite, tmp_path, monkeypatch, capsys, words, measure
):
    def run_all(jobs, directory, _):  # a run's signal handlers need the main thread
        for job in jobs:
            job.run_dir(directory).parent.mkdir(parents=True, exist_ok=True)
            suite.runner.run(job, directory)

    monkeypatch.setattr(suite.command, "run_all", run_all)
    monkeypatch.setenv("MINARI_DATASETS_PATH", str(tmp_path))  # so that it is restored
    own, _, settings = words.partition("--set")
    arguments = f"{own} --seeds 5 --episodes 2 --to {tmp_path} --set {SMOKE} {settings}".split()
    suite.command.main(arguments)
    job = suite.command.jobs_of(suite.command.parse(arguments))[-1]
    result = suite.runner.saved_result(job, tmp_path)
    assert measure in result and result["seconds"] > 0 and result["learner_steps"] > 0
    assert load_config(job.run_dir(tmp_path)).seed == 5
    assert result["algorithm"] == algorithm_of(load_config(job.run_dir(tmp_path))).name
    has_matches = f"{job.task}, {job.agent}_5: " in capsys.readouterr().out
    assert has_matches == (suite.tasks.TASKS[job.task].tournament is not None)


@pytest.mark.medium
@pytest.mark.parametrize(
    ("commits", "settings", "num_trainings"),
    [
        (("a", "a"), [], 1),
        (("a", "a"), ["learner.num_steps=5"], 2),
        (("a", "b"), [], 2),
        (("a-dirty", "a-dirty"), [], 2),
    ],
)
def test_interrupted_scoring_keeps_a_training_of_the_same_code_and_settings(
    suite, monkeypatch, tmp_path, commits, settings, num_trainings
):
    train = Mock(wraps=muzero.train)
    monkeypatch.setattr(muzero, "train", train)
    score = Mock(side_effect=[KeyboardInterrupt, {"score": 1.0}])
    task = suite.task.Task("experiment=tictactoe evaluation=none", score, {})

    def run(commit, *more):
        monkeypatch.setattr(suite.trial.provenance, "commit", lambda: commit)
        job = suite.task.Job("Game", "muzero", "steps", 1, (*SMOKE.split(), *more))
        return suite.trial.Trial(job, task, tmp_path / "run").train()

    with pytest.raises(KeyboardInterrupt):
        run(commits[0])
    result = run(commits[1], *settings)
    assert train.call_count == num_trainings
    assert result["score"] == 1.0 and result["learner_steps"] == 6 - len(settings)


@pytest.mark.slow
def test_interrupted_run_has_no_result(tmp_path):
    job = json.dumps(["Acrobot", "muzero", "time", 1])
    with subprocess.Popen(
        [sys.executable, "-m", "suite.runner", tmp_path, job],
        cwd=SCRIPTS,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    ) as process:
        assert any(line.startswith("step ") for line in process.stdout)
        process.terminate()
        assert "has no result" in process.communicate(timeout=120)[0]
    assert process.returncode == 1 and not list(tmp_path.glob("*/*/*.json"))


@pytest.mark.parametrize(
    "words",
    [
        "Taxi --budget time --episodes 3",
        "Taxi --steps 90 --set 'a=[1, 2]'",
        "Pig --opponents random",
        "Rain",
    ],
)
def test_recorded_command_selects_its_job(suite, words):
    for job in jobs_of(suite, words):
        recorded = suite.runner.provenance.command(job)
        assert jobs_of(suite, recorded.removeprefix("python scripts/bench_suite.py"))[-1] == job


def test_constant_baseline_is_the_best_single_action(suite, tmp_path):
    """Walking into a wall costs 1 in each of 200 steps, and into the cliff 100."""
    job = suite.task.Job("CliffWalking", "random", "steps", 0, (), 2)
    task = suite.tasks.TASKS[job.task]
    found = task.random(suite.trial.Trial(job, task, tmp_path))
    assert found["score"] < found["score_of_constant"] == -200
