"""`reanalyze.positions=sampled`: batch targets come from the newest target network."""

from pathlib import Path

import numpy as np
import pytest

from muzero.config.compose import compose
from muzero.metrics import read_rows
from muzero.runtime.local import LocalRuntime
from muzero.runtime.players import open_checkpoint
from reanalyze import ReanalyzeWorker, SampleRefresher
from tests.reanalyze.test_reanalyze import make
from tests.selfplay.playing import fill, noisy_weights

SAMPLED = ("reanalyze.positions=sampled", "reanalyze.batch_size=32")
K = 3


def naive_value(game: dict, at: int, td_steps: int, td_lambda: float) -> float:
    """Reference lambda return of move `at` of a finished game, for the player to move."""
    length = len(game["reward"])

    def n_step(n: int) -> float:
        total, sign = 0.0, 1.0
        for i in range(at, min(at + n, length)):
            total += sign * game["reward"][i]
            sign = -sign
        return total + (sign * game["value"][at + n] if at + n < length else 0.0)

    returns = [n_step(n) for n in range(1, td_steps + 1)]
    weights = [(1 - td_lambda) * td_lambda**n for n in range(td_steps)]
    weights[-1] = td_lambda ** (td_steps - 1)
    return float(np.dot(returns, weights))


@pytest.mark.parametrize(("td_steps", "td_lambda"), [(2, 1.0), (20, 1.0), (3, 0.5)])
def test_targets_come_from_the_newest_weights(td_steps: int, td_lambda: float) -> None:
    builder, replay, selfplay, refresher = make(
        *SAMPLED,
        f"learner.num_unroll_steps={K}",
        f"targets.td_steps={td_steps}",
        f"targets.td_lambda={td_lambda}",
        "targets.discount=1",
        "selfplay.opening_fraction=0",
    )
    fill(selfplay, replay, 150)
    weights = noisy_weights(builder, 3)
    sampled = SampleRefresher(refresher, ReanalyzeWorker(), builder.config.reanalyze)
    sampled.load(weights, 9)
    batch = replay.sample(24, lambda slot: sampled.refresh(replay, slot, 9))

    columns = replay.storage.columns
    for b, slot in enumerate(batch.slot):
        # A whole game: none is longer than a segment.
        segment = next(s for s in replay.storage.segments if s.row <= slot < s.row + s.length)
        rows = np.arange(segment.row, segment.row + segment.length)
        fresh = refresher.refresh(replay.roots(rows))
        game = {"reward": columns["reward"][rows], "value": fresh.root_value}
        first = slot - segment.row
        for k in range(K + 1):
            at = first + k
            if at >= len(rows):
                assert batch.policy_mask[b, k] == 0 and batch.value[b, k] == 0
                continue
            np.testing.assert_allclose(batch.policy[b, k], fresh.policy[at], atol=2e-4)
            expected = naive_value(game, at, td_steps, td_lambda)
            assert batch.value[b, k] == pytest.approx(expected, abs=2e-4)
    assert (batch.target_version == 9).all()
    assert len(replay.outdated_rows(batch.slot, 9)) == 0


def test_only_needed_positions_are_searched_and_only_once() -> None:
    builder, replay, selfplay, refresher = make(
        *SAMPLED, "learner.num_unroll_steps=1", "targets.td_steps=3", "selfplay.opening_fraction=0"
    )
    fill(selfplay, replay, 60)
    worker = ReanalyzeWorker()
    sampled = SampleRefresher(refresher, worker, builder.config.reanalyze)
    sampled.load(noisy_weights(builder, 3), 9)
    start = next(s for s in replay.storage.segments if s.length >= 5).row
    slot = np.array([start, start])
    assert replay.outdated_rows(slot, 9).tolist() == [start, start + 1, start + 3, start + 4]
    for _ in range(2):
        sampled.refresh(replay, slot, 9)
    assert worker.totals.searched == worker.totals.written == 4
    builder.config.reanalyze.fresh_fraction = 0.5
    half = SampleRefresher(refresher, worker, builder.config.reanalyze)
    half.load(noisy_weights(builder, 4), 12)
    other = next(s for s in list(replay.storage.segments)[3:] if s.length >= 5).row
    half.refresh(replay, np.array([start, other]), 12)
    assert worker.totals.searched == 8  # one of the two samples


def test_partial_refresh_covers_the_whole_buffer() -> None:
    builder, replay, selfplay, refresher = make(*SAMPLED, "reanalyze.fresh_fraction=0.5")
    fill(selfplay, replay, 150)
    sampled = SampleRefresher(refresher, ReanalyzeWorker(), builder.config.reanalyze)
    sampled.load(noisy_weights(builder, 3), 9)
    for step in range(9, 13):
        replay.sample(32, lambda slot, step=step: sampled.refresh(replay, slot, step))
    columns = replay.storage.columns
    rows = np.flatnonzero(columns["sampleable"])
    is_fresh = columns["target_version"][rows] == 9
    older, newer = (part.mean() for part in np.array_split(is_fresh, 2))
    assert min(older, newer) > 0.25


def run(folder: Path, *overrides: str) -> LocalRuntime:
    config = compose(
        [
            "experiment=cartpole",
            "debug=smoke",
            "logger.progress=none",
            "logger.tensorboard=false",
            "evaluation.games=0",
            "runtime.log_interval=10",
            "learner.num_steps=40",
            "learner.target_network_interval=8",
            "reanalyze.fresh_fraction=1",
            "reanalyze.max_target_age=8",
            *SAMPLED,
            *overrides,
        ],
        run_dir=str(folder),
    )
    return LocalRuntime(config, folder, open_checkpoint(folder) if folder.exists() else None)


@pytest.mark.medium
@pytest.mark.parametrize("bootstrap", ["search", "target_network"])
def test_run_trains_only_on_fresh_targets_also_after_resume(tmp_path: Path, bootstrap: str) -> None:
    options = (f"targets.bootstrap={bootstrap}", "targets.td_lambda=1", "runtime.overlap=false")
    whole = run(tmp_path / "whole", *options)
    whole.train()
    rows = read_rows(tmp_path / "whole" / "metrics.jsonl")
    assert [row["reanalyze/fresh_fraction"] for row in rows] == [1.0] * 4
    assert rows[-1]["reanalyze/written"] == rows[-1]["reanalyze/positions"] > 0
    stopped = run(tmp_path / "stopped", *options)
    stopped.stop_after(19)
    stopped.train()
    resumed = run(tmp_path / "stopped", *options)
    resumed.train()
    for name, weight in whole.learner.acting_weights().items():
        assert weight.equal(resumed.learner.acting_weights()[name]), name


@pytest.mark.medium
def test_selfplay_runs_concurrently_with_sampled_reanalyze(tmp_path: Path) -> None:
    run(tmp_path / "run", "runtime.overlap=true").train()
    last = read_rows(tmp_path / "run" / "metrics.jsonl")[-1]
    assert last["learner_step"] == 40 and last["reanalyze/fresh_fraction"] == 1.0
