"""A checkpoint resumes with another runtime or number of shards, and loses nothing."""

from dataclasses import replace

import numpy as np
import pytest
import torch

import muzero
from muzero.checkpoint import CheckpointManager
from muzero.config.runtime import RayRuntimeConfig
from muzero.config.store import history, load_config
from muzero.runtime.assembly.components import Builder
from muzero.runtime.best_episode import RECORD_PART, best_episode
from muzero.runtime.conversion import for_runtime, part_name
from muzero.runtime.local import LocalRuntime
from muzero.runtime.players import open_checkpoint
from tests.runtime.runs import make_run

pytestmark = pytest.mark.medium

SETTINGS = (
    *("replay.prioritized=true", "replay.capacity=120", "selfplay.segment_length=9"),
    *("learner.num_steps=30", "reanalyze.fresh_fraction=0.9", "reanalyze.max_target_age=4"),
    *("gatekeeping.interval=8", "gatekeeping.games=2", "evaluation.elo=true", "league=past"),
)


def positions(*buffers) -> list[bytes]:
    """Returns each stored position with its targets and priority, buffer by buffer and by age."""
    found = []
    for replay in buffers:
        columns = replay.storage.columns | {"weight": replay.priorities.tree.weights}
        del columns["generation"]
        for segment in replay.storage.segments:
            rows = (segment.row + np.arange(segment.length)) % replay.storage.capacity
            found += [b"".join(x[row].tobytes() for x in columns.values()) for row in rows]
    return found


def as_fleet(config, num_shards: int):
    larger = replace(config.replay, capacity=200)  # so that no shard drops a segment
    return replace(config, runtime=RayRuntimeConfig(num_replay_shards=num_shards), replay=larger)


@pytest.fixture(scope="module")
def stopped(tmp_path_factory):
    """A local run whose buffer has wrapped around."""
    runtime = make_run(tmp_path_factory.mktemp("run"), *SETTINGS)
    runtime.stop_after(24)
    runtime.train()
    assert runtime.replay.statistics()["replay/evicted"] > 0
    return runtime


@pytest.mark.parametrize("counts", [[1], [3], [2, 3]])
def test_shards_hold_every_position_with_its_priority(stopped, counts):
    shard_module = pytest.importorskip("muzero.runtime.fleet.shard")
    checkpoint, spec = open_checkpoint(stopped.run_dir), Builder.of(stopped.config).spec
    for count in counts:
        config = as_fleet(stopped.config, count)
        checkpoint = for_runtime(checkpoint, config)

    buffers = []
    for index in range(count):
        shard = shard_module.ReplayShard(config, spec, index, count, 0)
        names = (part_name(name, index) for name in ("replay", "replay_state"))
        shard.restore(checkpoint.arrays(next(names)), checkpoint.json(next(names)))
        buffers.append(shard._replay)

    assert sorted(positions(*buffers)) == sorted(positions(stopped.replay))
    assert np.ptp([each.size for each in buffers]) <= 9  # one game
    for name in ("replay/inserted", "replay/sampled", "replay/evicted"):
        total = sum(each.statistics()[name] for each in buffers)
        assert total == stopped.replay.statistics()[name]
    assert len({each._generator.random() for each in buffers}) == count


@pytest.mark.parametrize("count", [1, 3])
def test_round_trip_restores_a_local_run(stopped, count, caplog):
    saved = open_checkpoint(stopped.run_dir)
    fleet = for_runtime(saved, as_fleet(stopped.config, count))
    back = LocalRuntime(stopped.config, stopped.run_dir, fleet)
    back.close()

    assert "new episodes" not in caplog.text
    assert sorted(positions(back.replay)) == sorted(positions(stopped.replay))
    assert (positions(back.replay) == positions(stopped.replay)) or count > 1
    torch.testing.assert_close(back.learner.state()[0], stopped.learner.state()[0], rtol=0, atol=0)
    torch.testing.assert_close(back.acting_weights(), stopped.acting_weights(), rtol=0, atol=0)
    assert back.totals == stopped.totals
    assert back.replay.limiter.error == stopped.replay.limiter.error
    assert back.reanalyze.worker.totals == stopped.reanalyze.worker.totals
    assert back.candidates.state() == stopped.candidates.state()
    assert back.evaluations.state() == stopped.evaluations.state()
    assert back.evaluations.parts()["ratings"] == saved.json("ratings")
    assert back.collector.state()[1]["league"] == stopped.collector.state()[1]["league"]


def test_released_fleet_resumes_locally(released):
    run = released / "tictactoe_fleet"
    before = open_checkpoint(run)
    inserted = before.json("replay_state")["replay"]["counts"]["inserted"]
    runtime = LocalRuntime(load_config(run, ["runtime=local"]), run, before)
    runtime.close()
    assert runtime.replay.size == runtime.replay.limiter.inserts == inserted > 0

    muzero.train(f"resume={run}", "runtime=local", "learner.num_steps=30")
    assert open_checkpoint(run).step == 30
    assert "runtime.kind: ray -> local" in history(run)[-1]


def test_fleet_without_workers_or_positions_resumes_locally(released):
    """Its learner had restarted, so its versions are above its steps."""
    run = released / "tictactoe_fleet"
    config, saved = load_config(run, ["runtime=local"]), open_checkpoint(run)
    versions = {"target_version": saved.arrays("replay")["target_version"] + 50}
    changed = saved.with_parts(
        {
            "state": saved.json("state") | {"version_offset": 50},
            "replay": saved.arrays("replay") | versions,
            **dict.fromkeys(["selfplay", "selfplay_state"]),
            RECORD_PART: {"groups": [{"best_episode": {"start": 1, "best": [2.0, [3]]}}]},
        }
    )
    local = for_runtime(changed, config)
    expected = for_runtime(saved, config).arrays("replay")["target_version"]
    np.testing.assert_array_equal(local.arrays("replay")["target_version"], expected)
    assert local.json("selfplay_state")["best_episode"]["best"] == [2.0, [3]]
    assert best_episode(local) == (1, [3], 2.0)

    config.learner.num_steps = saved.step + 3
    LocalRuntime(config, run, changed.with_parts({"replay": None})).train()
    assert CheckpointManager(run / "checkpoints").steps()[-1] == saved.step + 3
