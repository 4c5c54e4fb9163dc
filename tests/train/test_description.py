"""One probe describes the task, an environment can declare any part, and a run saves the result."""

import logging

import pytest

import muzero
from muzero.cli.check_env import main as check_command
from muzero.config.algorithms import algorithm_of
from muzero.config.store import load_config
from muzero.envs.interface import TASK, saved_interface
from muzero.envs.task import allowance
from muzero.metrics.progress import rich_handler
from tests.grids.games import Walk
from tests.train.test_boards import resolved

WALK = "env=gym env.id=tests.grids.games:GridWalk-v0"


@pytest.fixture
def declare(monkeypatch):
    return lambda declared: monkeypatch.setattr(
        Walk, "metadata", Walk.metadata | {"muzero": declared}
    )


@pytest.mark.medium
def test_run_plays_once_saves_the_description_and_starts_briefly(tmp_path, monkeypatch, caplog):
    sessions = []
    play = allowance.play_randomly
    monkeypatch.setattr(
        allowance, "play_randomly", lambda *args, **more: sessions.append(1) or play(*args, **more)
    )
    short = "debug=smoke learner.num_steps=1 evaluation.games=0"
    with caplog.at_level(logging.INFO):
        run = muzero.train(*WALK.split(), *short.split(), f"run_dir={tmp_path / 'run'}")
    task = saved_interface(load_config(run.folder).env)[TASK]
    assert len(sessions) == 1
    assert (task["layout"], task["has_illegal_actions"], task["largest_reward"]) == (
        "grid",
        True,
        1,
    )

    shown = "\n".join(each.message for each in filter(rich_handler().filter, caplog.records))
    start = shown.partition("ready after")[0].splitlines()
    labels = {line.partition(":")[0] for line in start}
    assert len(start) <= 10 and labels >= {"task", "algorithm", "network", "budget", "hardware"}
    assert "learner.optimizer=muon" in (run.folder / "train.log").read_text(encoding="utf-8")


@pytest.mark.parametrize(
    ("declared", "check"),
    [
        ({"layout": "none"}, lambda config: algorithm_of(config).name == "action_values"),
        ({"num_frames": 3}, lambda config: config.env.num_stacked_frames == 3),
        ({"largest_return": 50}, lambda config: config.env.reward_scale == 0.02),
        ({"idle_reward": None}, lambda config: config.search.revisit_cost == 0.0),
        ({"has_path_rewards": True}, lambda config: config.targets.td_lambda == 1.0),
    ],
)
def test_declared_property_replaces_the_measured_one(declare, declared, check):
    declare(declared)
    config = resolved(f"{WALK} replay.min_size=64 replay.max_env_steps=20000")
    assert check(config)
    assert saved_interface(config.env)[TASK].items() >= declared.items()


@pytest.mark.parametrize(
    ("declared", "message"),
    [
        ("grid", "make it a dict with any of layout, has_chance"),
        ({"chance": True}, "make it a dict with any of layout, has_chance"),
        ({"has_chance": "yes"}, "give it the type bool"),
        ({"num_frames": True}, "give it the type int"),
        ({"num_frames": 0}, "num_frames is 0; it must be"),
        ({"largest_return": float("inf")}, "finite float"),
        ({"layout": "grd"}, "did you mean grid"),
        ({"layout": "table"}, "declares the layout 'table', but"),
    ],
)
def test_invalid_declaration_is_rejected(declare, declared, message):
    declare(declared)
    with pytest.raises(ValueError, match=message):
        resolved(f"{WALK} replay.min_size=64")


def test_checker_prints_the_description(declare, capsys):
    declare({"has_chance": True})
    check_command(WALK.split())
    printed = capsys.readouterr().out
    assert "layout: grid (a 4x4 grid" in printed
    assert "has_chance: True (declared by the environment)" in printed


@pytest.mark.parametrize(("budget", "imagines"), [(50_000, True), (50_001, False)])
def test_inexact_grid_imagines_only_with_a_small_budget(declare, budget, imagines):
    declare({"surprise_rate": 0.5})
    config = resolved(f"{WALK} algorithm=muzero replay.min_size=64 replay.max_env_steps={budget}")
    assert (config.learner.imagination_weight > config.reanalyze.min_trust) == imagines
    assert saved_interface(config.env)[TASK]["surprise_rate"] == 0.5
