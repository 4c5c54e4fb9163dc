"""Resuming with targets that look further ahead than the stored segments were made for."""

from pathlib import Path

import numpy as np
import pytest

import muzero
from muzero.replay import cut
from muzero.replay.segment_block import SegmentBlock
from muzero.runtime.fleet.insert_log import Stamp
from muzero.runtime.fleet.shard import ReplayShard
from muzero.runtime.fleet.training import Training
from muzero.runtime.players import open_checkpoint
from tests.runtime.fleet.roles import FleetCalls, address, game, small, spec

SHORT = ("learner.num_unroll_steps=1", "targets.td_steps=1")
LONGER = ("learner.num_unroll_steps=2", "targets.td_steps=2")


def left_out(arrays: dict[str, np.ndarray]) -> int:
    """Return the number of originally sampleable positions that are now context only."""
    return int(arrays["segments"][:, 3].sum() - arrays["sampleable"].sum())


def test_local_run_resumes_with_longer_targets(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    run = muzero.train(
        "experiment=cartpole",
        "debug=smoke",
        "runtime.overlap=false",
        "selfplay.segment_length=8",
        "logger.progress=none",
        "logger.tensorboard=false",
        "evaluation.games=0",
        f"run_dir={tmp_path / 'run'}",
        *SHORT,
    )
    assert left_out(open_checkpoint(run.folder).arrays("replay")) == 0
    muzero.train(f"resume={run.folder}", "learner.num_steps=30", *LONGER)
    assert "the last 2 positions of each segment" in caplog.text
    now = open_checkpoint(run.folder)
    assert now.step == 30 and left_out(now.arrays("replay")) > 0
    caplog.clear()
    muzero.train(f"resume={run.folder}", "learner.num_steps=35", *SHORT)
    assert "of each segment" not in caplog.text and open_checkpoint(run.folder).step == 35


def test_fleet_learner_resumes_with_longer_targets() -> None:
    """Runs in process: a saved shard is restored and sampled with longer targets."""
    rng, short, longer = (
        np.random.default_rng(0),
        small(*SHORT),
        small(*LONGER, "learner.num_steps=6"),
    )
    saved, shard = ReplayShard(short, spec(), 0, 1, 0), ReplayShard(longer, spec(), 0, 1, 0)
    episodes = [game(rng, 9) for _ in range(20)]
    pieces = [cut(each, at, at + 3, head=0, tail=2) for each in episodes for at in (0, 3, 6)]
    assert saved.insert(Stamp(0, 0, 1), SegmentBlock.of(pieces)).inserted == 180
    shard.restore(*saved.state())
    # A position needs four successors. In the first two segments only the first position has them,
    # and the last segment ends the game.
    assert shard.statistics(0)["replay/size"] == 20 * (1 + 1 + 3)
    training = Training(longer, 0, FleetCalls(shard))
    training.connect([address()])
    training.allow(6 * longer.learner.batch_size)
    assert training.run() == 6
    assert np.isfinite(training.status().means["learner/loss"][0])
