"""The fleet simulator, and the data flow of the derived settings on it."""

import importlib
from pathlib import Path

import pytest

from tests.train.layouts import resolved

pytestmark = pytest.mark.medium


@pytest.fixture
def bench(monkeypatch):
    monkeypatch.syspath_prepend(Path(__file__).parents[2] / "scripts")
    monkeypatch.delenv("PYTHONPATH", raising=False)
    return importlib.import_module("bench_fleet")


def fleet(layout, workers, settings=""):
    hardware = f"runtime=ray runtime.num_workers={workers} runtime.cores=2 runtime.gpus=0"
    return resolved(layout, f"{hardware} {settings}")


@pytest.mark.parametrize(
    ("sample", "limit", "rate"), [(1e-5, "workers", 3200), (1e-3, "learner", 1000)]
)
def test_slower_side_sets_the_throughput(bench, sample, limit, rate):
    found = bench.flow(fleet("board", 32), bench.Costs(0.01, sample), 21)
    assert found["limit"] == limit
    assert found["moves_per_second"] == pytest.approx(rate, rel=0.1)
    assert found["window_per_flight"] >= 5


@pytest.mark.parametrize("workers", [1, 64])
def test_reanalyze_follows_the_learner(bench, workers):
    config = fleet("grid", workers, "replay.capacity=20000")
    simulated = bench.SimulatedFleet(
        config, bench.Costs(3e-4, 6e-4, 3e-4), bench.NumberedWork(config, 50)
    )
    simulated.run(lambda: simulated.step >= 1_500)
    consumed = simulated.step * config.learner.batch_size * config.reanalyze.imagined_per_sample
    assert consumed / simulated.scheduler.account.searched == pytest.approx(2, rel=0.1)


@pytest.mark.slow
@pytest.mark.ray
def test_simulator_agrees_with_ray(bench):
    for real, simulated in bench.compare_with_ray(8).values():
        assert simulated == pytest.approx(real, rel=0.2)
