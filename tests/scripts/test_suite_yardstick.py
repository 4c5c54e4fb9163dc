"""The controls select the opponent of a two-player game."""

import importlib
import re
from types import SimpleNamespace

import pyspiel
import pytest

from tests.scripts.test_suite_runner import SCRIPTS, SMOKE


@pytest.fixture
def suite(monkeypatch):
    monkeypatch.syspath_prepend(SCRIPTS)
    names = ("runner", "scoring", "tasks", "yardstick")
    modules = {name: importlib.import_module(f"suite.{name}") for name in names}
    return SimpleNamespace(command=importlib.import_module("bench_suite"), **modules)


@pytest.mark.parametrize(
    ("first", "untrained", "seconds", "num_rungs"),
    [
        ([0.24], [0.0], 1, 1),
        ([0.25, 0.1], [0.0, 0.0], 1, 2),
        ([0.0, 0.0, 0.0], [1.0, 0.5, 0.2], 1, 3),
        ([0.5, 0.5, 0.5], [0.5, 0.5, 0.5], 1, 3),
        ([1.0, 1.0], [0.0, 0.0], 13, 2),  # the third would take 1,300 seconds
    ],
)
def test_ladder_ends_at_the_first_opponent_that_beats_both_controls(
    suite, first, untrained, seconds, num_rungs
):
    ladder = suite.yardstick.LADDER
    spent = []

    def control(points):
        def play(opponent):
            spent.append(seconds * 10 ** ladder.index(opponent))
            return points[ladder.index(opponent)]

        return play

    controls = {"first": control(first), "untrained": control(untrained)}
    found = suite.yardstick.climb(controls, clock=lambda: sum(spent))
    assert list(found) == list(ladder[:num_rungs])
    assert found[ladder[num_rungs - 1]] == {"first": first[-1], "untrained": untrained[-1]}


def test_first_move_exposes_an_opponent_that_does_not_block_lines(suite):
    from muzero.evaluation.players import RolloutPlayer

    def points(name):
        player, game = suite.yardstick.FirstMove(), pyspiel.load_game(name)
        return suite.scoring.points_of(
            suite.scoring.play_match(player, RolloutPlayer(100), game, 8)
        )

    assert points("connect_four") < suite.yardstick.WEAK_POINTS < 0.7 < points("gomoku(size=11)")


@pytest.mark.parametrize("group", ["held_out_games", "fresh_games"])
def test_a_budget_runs_the_default_agent_once_on_each_held_out_game(suite, group):
    jobs = suite.command.jobs_of(suite.command.parse([group, "--minutes", "10"]))
    assert [job[1:] for job in jobs] == [("muzero", "10min", 3, (), None, ())] * 10
    for job in jobs:
        settings = suite.tasks.TASKS[job.task].settings
        module, name = re.search(r"env.id=(.*):(\S*)", settings).groups()
        assert f'register("{name}"' in (SCRIPTS / f"{module.replace('.', '/')}.py").read_text()


@pytest.mark.slow
@pytest.mark.parametrize("task", ["tic_tac_toe", "ShortPig"])
def test_one_command_measures_controls_and_plays_the_plain_learner(
    suite, task, tmp_path, monkeypatch, capsys
):
    def run_all(jobs, directory, _):  # a run's signal handlers need the main thread
        for job in jobs:
            job.run_dir(directory).parent.mkdir(parents=True, exist_ok=True)
            suite.runner.run(job, directory)

    monkeypatch.setattr(suite.command, "run_all", run_all)
    # Every opponent counts as weak, so the whole ladder is played.
    monkeypatch.setattr(suite.yardstick, "LADDER", ("random", "rollout:1"))
    monkeypatch.setattr(suite.yardstick, "WEAK_POINTS", 0.0)
    words = f"{task} --agents muzero plain controls --minutes 0.01 --seeds 5 --episodes 2"
    arguments = f"{words} --to {tmp_path} --set {SMOKE}".split()
    suite.command.main(arguments)

    jobs = suite.command.jobs_of(suite.command.parse(arguments))
    trained, plain, controls = (suite.runner.saved_result(job, tmp_path) for job in jobs)
    assert list(trained["points"]) == list(trained["controls"]) == ["random", "rollout:1"]
    assert list(controls["controls"]["rollout:1"]) == ["first_move", "untrained"]
    assert plain["env_steps"] > 0 and plain["seconds"] >= 0.6
    assert f"{task}, muzero_5 against plain_5: " in capsys.readouterr().out
