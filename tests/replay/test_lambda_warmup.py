"""The warmup of lambda, compared with buffers whose lambda is constant."""

import numpy as np
import pytest

from muzero.config.replay import TargetsConfig
from tests.reanalyze.test_reanalyze import make
from tests.selfplay.playing import fill

PRIORITIZED = ("replay.prioritized=true", "replay.initial_priority=error")


@pytest.fixture(scope="module")
def saved():
    _, replay, selfplay, _ = make("targets.td_steps=4", "replay.prioritized=false")
    fill(selfplay, replay, 150)
    return replay.state()


def restored(saved, *settings):
    """Returns value targets and initial priorities of the saved positions under `settings`."""
    _, replay, _, _ = make("targets.td_steps=4", *PRIORITIZED, *settings)
    replay.restore(*saved)
    return replay.sample(200).value, replay.priorities.tree.weights


@pytest.mark.parametrize(("warmup_ratio", "expected"), [(4, 0.8), (2, 0.6), (1, 0.2), (0.5, 0.2)])
def test_targets_and_priorities_use_the_current_lambda(saved, warmup_ratio, expected):
    warmup = int(warmup_ratio * saved[1]["counts"]["inserted"])
    actual = restored(saved, "targets.td_lambda=0.2", f"targets.td_lambda_warmup={warmup}")
    same = restored(saved, f"targets.td_lambda={expected}")
    other = restored(saved, f"targets.td_lambda={expected + 0.1}")
    for result, reference, different in zip(actual, same, other, strict=True):
        np.testing.assert_allclose(result, reference, atol=1e-6)
        assert not np.allclose(result, different, atol=1e-3)


def test_shards_divide_the_warmup():
    assert TargetsConfig(td_lambda_warmup=1000).shared_by(4).td_lambda_warmup == 250
