"""Sizes and roles follow the budget and the hardware of the whole run."""

import pytest
import torch

from muzero.config.checks.single import value_of
from muzero.runtime import hardware
from muzero.runtime.assembly.components import Builder
from muzero.runtime.fleet.gpus import evaluator_gpus, plan_gpus
from muzero.runtime.hardware import Hardware, num_workers, searching_gpus
from muzero.runtime.memory import memory_need
from muzero.train.resolve import roles
from muzero.train.stages import follow_cluster
from tests.train.layouts import LAYOUTS, in_last_stage, resolved
from tests.typed import type_command

pytestmark = pytest.mark.medium


def on(cores, gpus, minutes=1440):
    return f"runtime.cores={cores} runtime.gpus={gpus} runtime.minutes={minutes} "


@pytest.mark.parametrize("layout", LAYOUTS)
def test_every_layout_grows(layout):
    budgets = on(1, 0, 16), on(1, 0, 256), on(256, 8)
    configs = [in_last_stage(resolved(layout, each)) for each in budgets]
    for measure in (
        lambda config: Builder.of(config).network().num_parameters(),
        lambda config: config.learner.batch_size,
        lambda config: -config.learner.learning_rate,
        lambda config: config.replay.capacity,
    ):
        small, medium, large = map(measure, configs)
        assert small < medium < large
    assert [config.learner.bfloat16 for config in configs][2] is None
    assert configs[1].replay.min_window < configs[1].replay.capacity


@pytest.mark.parametrize(
    ("command", "kind", "replicas", "workers", "gpus"),
    [
        (on(2, 0), "local", 1, 1, 0),
        (on(32, 0, 5), "local", 1, 1, 0),
        (on(32, 0) + "runtime=local", "local", 1, 1, 0),
        (on(32, 0), "ray", 8, 24, 0),
        (on(8, 1), "ray", 1, 7, 0.5),
        (on(32, 1), "ray", 1, 31, 0.5),
        (on(25, 4), "ray", 1, 24, 3),
        (on(256, 8), "ray", 1, 255, 7),
        (on(256, 8) + "search.dynamics=rules", "ray", 1, 56, 7),
        (on(32, 4) + "runtime=ray runtime.gpus_per_worker=0", "ray", 1, 31, 0),
    ],
)
def test_roles_fill_the_hardware(command, kind, replicas, workers, gpus):
    config = resolved("board", command)
    assert (config.runtime.kind, config.learner.replicas) == (kind, replicas)
    assert (num_workers(config), searching_gpus(config)) == (workers, gpus)
    if kind == "ray":
        plan = plan_gpus(config, config.runtime.gpus)
        assert plan.max_workers(config.runtime.gpus) >= workers
        assert (evaluator_gpus(config, plan) > 0) == (gpus > 0)


@pytest.mark.parametrize(
    ("steps", "kind", "games"),
    [(100_000, "local", 8), (1_000_000, "ray", 8), (10_000_000, "ray", 53)],
)
def test_large_step_budgets_use_the_machine(steps, kind, games):
    config = resolved("sprites", f"runtime.cores=16 runtime.gpus=1 replay.max_env_steps={steps}")
    assert (config.runtime.kind, config.selfplay.num_games) == (kind, games)


def test_spare_devices_search_deeper():
    configs = [in_last_stage(resolved("board", on(64, gpus))) for gpus in (2, 4)]
    assert [config.search.num_simulations for config in configs] == [32, 96]
    assert [resolved("grid", on(cores, 0)).reanalyze.num_simulations for cores in (2, 32)] == [
        4,
        12,
    ]


@pytest.mark.parametrize(
    ("cores", "settings", "ratio"),
    [
        (2, "", 1.0),
        (32, "", 0.33),
        (256, "", 0.25),
        (32, "replay.samples_per_insert=2", 2.0),
        (32, "replay.max_env_steps=10000000", 0.5),
    ],
)
def test_spare_workers_play_more_steps_with_sprites(cores, settings, ratio):
    assert resolved("sprites", on(cores, 0) + settings).replay.samples_per_insert == ratio


def test_spare_workers_keep_null_simulations():
    config = resolved("grid", on(32, 0) + "reanalyze.num_simulations=null")
    assert config.reanalyze.num_simulations is None


def test_explicit_settings_win():
    stated = {
        "learner.batch_size": 48,
        "selfplay.num_games": 100,
        "replay.capacity": 50_000,
        "search.num_simulations": 20,
        "runtime.checkpoint_interval": 7,
        "evaluation.interval": 9,
    }
    config = resolved("board", on(256, 8) + " ".join(f"{k}={x}" for k, x in stated.items()))
    config = in_last_stage(config)
    assert {name: value_of(config, name) for name in stated} == stated
    limits = config.runtime.checkpoint_time_fraction, config.evaluation.time_fraction
    assert (config.replay.min_window, *limits) == (None, None, None)


def test_cluster_decides_and_not_the_submitting_node(monkeypatch):
    cluster = "runtime=ray runtime.address=auto runtime.minutes=1440 "
    monkeypatch.setattr(hardware, "count_cluster", lambda runtime: Hardware(64, 4))
    assert resolved("board", cluster, joins_cluster=True) == resolved("board", cluster + on(64, 4))
    uncounted = resolved("board", cluster)
    monkeypatch.setattr(torch.cuda, "is_available", lambda: True)
    assert resolved("board", cluster) == uncounted


@pytest.mark.parametrize(("stated", "expected"), [("", (128, 8)), ("runtime.cores=16", (16, 8))])
def test_resume_counts_its_cluster_again(monkeypatch, stated, expected):
    cluster = f"runtime=ray runtime.address=auto runtime.minutes=1440 {stated}"
    monkeypatch.setattr(hardware, "count_cluster", lambda runtime: Hardware(64, 4))
    config = resolved("board", cluster, joins_cluster=True)
    monkeypatch.setattr(hardware, "count_cluster", lambda runtime: Hardware(128, 8))
    follow_cluster(config)
    assert hardware.hardware_of(config) == expected


def test_dry_run_plans_for_hardware_that_is_not_here(tmp_path):
    words = f"{LAYOUTS['board']} {on(256, 8)} runtime.device=cuda --dry-run".split()
    output = type_command("muzero-train", *words, folder=tmp_path).out
    assert "search worker x255, inference server x7 (1 GPU each)" in output
    assert "unfinished games" in output


def test_chess_holds_little_and_the_estimate_counts_it():
    builder = Builder.of(resolved("env=open_spiel env.game=chess", on(2, 0, 10)))
    allocated = sum(x.nbytes for x in builder.selfplay()._recorder._columns.values())
    assert allocated < 100e6
    assert memory_need(builder).games == pytest.approx(allocated, rel=0.02)
    assert memory_need(builder).replay == builder.replay().bytes


def test_fleet_leaves_out_cores_without_memory(monkeypatch):
    monkeypatch.setattr(hardware.machine, "usable_cores", lambda: 64)
    monkeypatch.setattr(roles, "available_memory", lambda: 12 * 10**9)
    config = resolved("board", "runtime.minutes=60 runtime.device=cpu")
    need = memory_need(Builder.of(config))
    assert (config.runtime.kind, config.runtime.cores) == ("ray", 12)
    assert need.total + need.processes < 12e9
