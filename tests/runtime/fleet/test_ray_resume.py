"""A real fleet continues a local run, saves it after an error, and hands it back."""

import pytest
import torch

import muzero
from muzero.metrics import read_rows
from muzero.runtime.fleet.health import RoleFailed
from muzero.runtime.players import open_checkpoint
from tests.runtime import faulty_env
from tests.runtime.fleet.chaos import FLEET

pytestmark = FLEET

RAY = ("runtime=ray", "runtime.num_workers=1", "runtime.lease_seconds=0.1")


@pytest.mark.medium
def test_local_run_continues_on_ray_and_back_after_the_environment_fails(tmp_path):
    run = muzero.train(*faulty_env.settings(tmp_path), "replay.prioritized=true").folder
    local = open_checkpoint(run).json("replay_state")["counts"]["inserted"]

    more = ("runtime.num_replay_shards=2", "runtime.max_failures=1", "learner.num_steps=100000")
    with pytest.raises(RoleFailed, match="rare bug"):
        switch = faulty_env.Switch(tmp_path / "switch")
        muzero.train(f"resume={run}", *RAY, *more, callbacks=[switch])
    fleet = open_checkpoint(run)
    shards = [fleet.json(name)["replay"] for name in ("replay_state", "replay_state_1")]
    inserted = sum(shard["counts"]["inserted"] for shard in shards)
    assert fleet.step >= 25
    assert inserted == fleet.json("state")["leasing"]["limiter"]["inserts"] >= local

    (tmp_path / "switch").unlink()
    muzero.train(f"resume={run}", "runtime=local", f"learner.num_steps={fleet.step + 10}")
    rows = read_rows(run / "metrics.jsonl")
    assert rows[-1]["learner_step"] == fleet.step + 10
    assert rows[-1]["replay/size"] == rows[-1]["replay/inserted"] >= inserted
    assert [row["env_steps"] for row in rows] == sorted(row["env_steps"] for row in rows)


@pytest.mark.slow
def test_released_run_continues_on_ray_until_a_callback_fails(released):
    class Failing(muzero.Callback):
        def on_log(self, step, metrics):
            raise KeyError("rare bug")

    run = released / "tictactoe"
    before = open_checkpoint(run)
    weights = before.tensors("learner")
    frozen = ("learner.learning_rate=1e-30", "learner.num_steps=100000")
    with pytest.raises(KeyError, match="rare bug"):
        muzero.train(f"resume={run}", *RAY, *frozen, callbacks=[Failing()])
    after = open_checkpoint(run)
    assert after.step > before.step
    name = next(name for name in weights if name.startswith("network/") and "weight" in name)
    torch.testing.assert_close(after.tensors("learner")[name], weights[name])
