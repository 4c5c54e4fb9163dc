"""Every metric is documented, and timing metrics can be distinguished from the others."""

from muzero.metrics import (
    is_timing,
    strip_timing,
)
from tests import metric_docs


def test_timing_metrics_are_recognized_and_stripped():
    timing = [
        "selfplay/env_steps_per_second",
        "evaluation/seconds",
        "time/selfplay_fraction",
        "time/elapsed_seconds",
        "learner/wait_fraction",
        "learner/wait_selfplay_fraction",
        "system/memory_bytes",
    ]
    exact = [
        "learner/loss",
        "reanalyze/fresh_fraction",
        "replay/bytes",
        "learner_step",
        "env_steps",
    ]
    assert all(map(is_timing, timing)) and not any(map(is_timing, exact))
    assert strip_timing(dict.fromkeys(timing + exact, 1)) == dict.fromkeys(exact, 1)


def test_metrics_with_time_units_count_as_timing():
    for name, (unit, *_) in metric_docs.documented_rows().items():
        # A fleet's scheduling depends on wall time.
        if name.startswith(("fleet/", "inference/", "learner/ready_")):
            assert is_timing(name), name
            continue
        assert is_timing(name) == (unit == "s" or unit.endswith("/s") or "wall time" in unit) or (
            name == "system/memory_bytes"
        ), name


def test_every_name_in_the_code_is_documented():
    names = metric_docs.names_in_code()
    assert len(names) > 30
    assert metric_docs.undocumented(names) == []


def test_each_metric_is_fully_documented():
    names = metric_docs.documented_names()
    assert len(names) == len(set(names)) > 70
    for name, cells in metric_docs.documented_rows().items():
        assert len(cells) == 4 and all(cells), name
        assert len(cells[1]) > 15, name
    assert (
        metric_docs.undocumented(["evaluation/rollout_100/win_rate", "learner/policy_loss_step_3"])
        == []
    )
    assert metric_docs.undocumented(["evaluation/a/b/win_rate", "learner/losses"]) == [
        "evaluation/a/b/win_rate",
        "learner/losses",
    ]
