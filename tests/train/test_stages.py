"""When a run enters each stage, and what its resume makes of that."""

from dataclasses import replace

import pytest

from muzero.config.checks.single import value_of
from muzero.config.growth import GrowthConfig
from muzero.config.schema import Config
from muzero.config.store import load_config, save_config
from muzero.envs.registry import make_spec
from muzero.runtime import stages
from muzero.train.resolve.command import with_values
from muzero.train.stages import plan_stages
from tests.train.layouts import in_last_stage, resolved

OTHELLO = "env=open_spiel env.game=othello"
ONE_CORE = "runtime.cores=1 runtime.gpus=0 "


def timed(minutes, cores=1.0, stage=0):
    growth = GrowthConfig(stage=stage, cores=cores, base={"replay.prioritized": False})
    return with_values(Config(), {"runtime.minutes": minutes, "growth": growth})


@pytest.mark.parametrize(
    ("minutes", "stage", "done", "expected"),
    [
        (2.9, 0, 0.0, {}),
        (3, 0, 0.0, {0.75: 1}),
        (63, 0, 0.0, {0.75: 1, 2.0: 2}),
        (256, 0, 0.0, {0.75: 1, 2.0: 2, 16.0: 3, 64.0: 4}),
        (256, 1, 3.0, {3.0: 2, 16.0: 3, 64.0: 4}),  # the rest of the same curve
        (256, 2, 63.8, {63.8: 4}),  # stage 3 would last 12 seconds
        (64, 2, 40.0, {40.0: 3}),
        (64, 2, 50.0, {}),  # the rest cannot pay for it
    ],
)
def test_stages_begin_at_the_same_work_whatever_the_budget(minutes, stage, done, expected):
    assert stages.stages_ahead(timed(minutes), stage, done) == expected


def test_large_hardware_skips_the_small_stages():
    assert stages.stages_ahead(timed(32, cores=200.0), 0, 0.0) == {0.0: 4, 256.0: 5, 1024.0: 6}


def test_counters_replace_the_clock_without_a_time_limit():
    config = with_values(Config(), {"learner.num_steps": 10**6, "runtime.device": "cpu"})
    ahead = stages.stages_ahead(config, 2, 0.0)
    starts = {stages.described_work(config, work): stage for work, stage in ahead.items()}
    assert starts == {"learner step 6,250": 3, "learner step 25,000": 4}


def test_work_on_earlier_hardware_counts(monkeypatch):
    monkeypatch.setattr(stages, "effective_cores", lambda config: 8.0)
    config = stages.on_present_hardware(timed(20), done=10.0, seconds=600.0)
    assert stages.work_done(config, 660.0, 0, 0) == 18.0
    assert stages.budget(config) == 90.0


def course(config):
    plan = plan_stages(config, make_spec(config.env), None)
    return [config, *(stage.config for stage in plan.stages)]


def sizes(config):
    network, replay = config.network, config.replay
    return network.num_channels, network.num_blocks, replay.prioritized, replay.capacity


@pytest.mark.medium
@pytest.mark.parametrize(
    ("minutes", "expected"),
    [
        (1, [(32, 2, True, 15_000)]),
        (4, [(32, 4, True, 15_000)]),
        (10, [(32, 4, False, 15_000)]),
        (256, [(32, 4, False, 15_000), (40, 5, False, 30_000), (48, 6, False, 60_000)]),
    ],
)
def test_only_small_budgets_get_the_early_stages(minutes, expected):
    config = resolved(OTHELLO, f"{ONE_CORE} runtime.minutes={minutes}")
    assert [sizes(each) for each in course(config)] == expected


@pytest.mark.medium
def test_a_short_run_joins_the_course_of_a_long_one():
    short, long = (resolved(OTHELLO, f"{ONE_CORE} runtime.minutes={x}") for x in (1, 256))
    _, _, *resumed = course(with_values(short, {"runtime.minutes": 256.0}))
    assert resumed == course(long)


@pytest.mark.medium
@pytest.mark.parametrize(("first", "second"), [("local", "ray"), ("ray", "local")])
def test_a_short_run_grows_in_another_runtime(first, second, tmp_path):
    short = resolved(OTHELLO, f"{ONE_CORE} runtime={first} runtime.minutes=1")
    save_config(short, tmp_path)
    resumed = load_config(tmp_path, [f"runtime={second}", "runtime.minutes=256"])
    ahead = course(resumed)
    assert [sizes(each)[:2] for each in ahead[-3:]] == [(32, 4), (40, 5), (48, 6)]
    deadlines = [value_of(each, "runtime.deadline_seconds") for each in ahead[-3:]]
    assert deadlines == ([120.0, 600.0, 600.0] if second == "ray" else [None] * 3)


@pytest.mark.medium
def test_without_growth_a_run_begins_at_its_last_stage():
    command = f"{ONE_CORE} runtime.minutes=256"
    (fixed,) = course(resolved(OTHELLO, f"{command} growth.enabled=false"))
    grown = in_last_stage(resolved(OTHELLO, command))
    assert replace(fixed, growth=grown.growth) == grown


@pytest.mark.medium
def test_settings_of_groups_and_of_a_resume_stay_fixed():
    config = resolved("board", f"{ONE_CORE} runtime.minutes=256 network=board")
    last = in_last_stage(replace(config, explicit=[*config.explicit, "learner.batch_size"]))
    assert (last.network.num_channels, last.network.num_blocks) == (16, 3)
    assert (last.learner.batch_size, last.search.num_simulations) == (64, 18)


@pytest.mark.medium
def test_a_league_keeps_its_network():
    config = resolved("board", f"{ONE_CORE} runtime.minutes=64 league.folder=run")
    last = in_last_stage(with_values(config, {"runtime.minutes": 256.0}))
    assert last.network == config.network and config.network.num_channels == 40
    assert last.learner.batch_size > config.learner.batch_size


@pytest.mark.medium
def test_the_plan_ends_before_a_stage_that_cannot_fit():
    command = f"{ONE_CORE} runtime.minutes=1e6 runtime.memory_limit_gb=0.1"
    config = resolved("board", command)
    plan = plan_stages(config, make_spec(config.env), None)
    assert "would not fit in 0.1 GB" in plan.lines()["growth"]
    assert stages.BASE_STAGE < plan.last.growth.stage < stages.last_stage(config)
