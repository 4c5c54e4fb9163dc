"""Atari 100k: its games, its budget, its report, and running it on Ray."""

import importlib
import json
import subprocess
import sys
from pathlib import Path

import pytest

import muzero
from muzero.evaluation.atari_scores import published_agents, reference_scores

SCRIPTS = Path(__file__).parents[2] / "scripts"
SMALL = "learner.num_steps=3 learner.warmup_steps=0 learner.batch_size=8 logger.progress=none"


@pytest.fixture
def command(monkeypatch):
    monkeypatch.syspath_prepend(SCRIPTS)
    return importlib.import_module("bench_suite")


def report_of(command, directory, score_of, capsys):
    """Saves a result for each game that `score_of` has one for, and returns the saved report."""
    arguments = ["atari_100k", "--agents", "muzero", "--report", "--to", str(directory)]
    games = importlib.import_module("suite.atari").GAMES
    for job in command.jobs_of(command.parse(arguments)):
        game = games[job.task]
        score = reference_scores(game)["random"] if job.agent == "random" else score_of(game)
        if score is not None:
            costs = {"env_steps": 99_968, "seconds": 600.0, "learner_steps": 9, "simulations": 4}
            job.run_dir(directory).parent.mkdir(parents=True, exist_ok=True)
            Path(f"{job.run_dir(directory)}.json").write_text(json.dumps({"score": score} | costs))
    command.main(arguments)
    report = (directory / "steps/atari_100k_muzero.txt").read_text()
    assert report in capsys.readouterr().out
    return report


@pytest.mark.medium
def test_report_of_sprs_scores_has_sprs_aggregates(command, tmp_path, capsys):
    (spr,) = (agent for agent in published_agents() if agent.name == "SPR")
    whole, unseen = report_of(command, tmp_path, spr.scores.get, capsys).split("Without the tuning")
    assert "at most 99,968 steps and 10.0 CPU minutes" in whole and "INCOMPLETE" not in whole
    assert "over 26 of 57 games" in whole and "\n  mean 0.616 " in whole
    assert "SPR: mean 0.616, median 0.396, IQM 0.337 over 26" in whole
    assert "over 18 of 57 games" in unseen and "\nqbert" in whole and "\nqbert" not in unseen
    assert len(list(tmp_path.glob("steps/atari_100k_muzero*.png"))) == 2


def test_benchmark_does_not_run_a_tuning_seed(command):
    jobs = command.jobs_of(command.parse(["atari_100k", "--agents", "muzero"]))
    assert [job.seed for job in jobs if job.agent == "muzero"] == [4] * 26


def test_report_names_the_missing_games(command, tmp_path, capsys):
    report = report_of(command, tmp_path, lambda x: None if x == "hero" else 1.0, capsys)
    assert "INCOMPLETE: no result for hero\n" in report


@pytest.mark.medium
@pytest.mark.atari
@pytest.mark.parametrize("more", [[], ["env.sprites=false"]])
def test_training_takes_no_step_beyond_its_budget(command, tmp_path, monkeypatch, more):
    from muzero.envs.atari import AtariEnv
    from muzero.envs.atari_screens import AtariScreens

    steps = []
    for adapter in (AtariEnv, AtariScreens):
        monkeypatch.setattr(
            adapter, "step", lambda env, x, step=adapter.step: steps.append(len(x)) or step(env, x)
        )
    settings = command.TASKS["Qbert100k"].settings.split() + more
    budget = "replay.max_env_steps=300", "replay.samples_per_insert=0.05", "learner.num_steps=4"
    muzero.train(*settings, *SMALL.split()[1:], *budget, f"run_dir={tmp_path}/run")
    assert sum(steps) == 300


@pytest.mark.slow
@pytest.mark.atari
def test_benchmark_runs_on_ray_and_skips_finished_games(tmp_path):
    words = f"Pong100k Krull100k --agents muzero --steps 400 --episodes 1 --ray local --set {SMALL}"
    limit = "evaluation.max_episode_steps=20"
    line = [sys.executable, SCRIPTS / "bench_suite.py", *words.split(), limit, "--to", "results"]
    first, second = (
        subprocess.run(line, cwd=tmp_path, capture_output=True, text=True, check=True).stdout
        for _ in range(2)
    )
    assert first.count("running ") == 4 and "running " not in second
    assert "over 2 of 57 games" in second and "over 1 of 57 games" in second
