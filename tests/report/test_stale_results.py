"""Results keep their own step if a later evaluation fails, and training time is only training."""

import json

import pytest

from mcts.compile_time import _COMPILATIONS
from muzero.config.compose import compose
from muzero.config.schema import LoggerConfig
from muzero.config.store import save_config
from muzero.metrics import MetricsLogger, stopwatch
from muzero.metrics.table import make_table
from muzero.report.agent_card import make_card
from muzero.report.sections import facts
from muzero.report.writer import write_report

MATCH = {"win_rate": 0.75, "draw_rate": 0.0, "loss_rate": 0.25, "distinct_games": 4}


def test_failed_evaluation_does_not_get_the_results_of_an_earlier_one(tmp_path):
    rows = [{"learner_step": step, "evaluation/learner_step": step} for step in (10, 20)]
    rows = [row | {"time/elapsed_seconds": 1.0} for row in rows]
    rows[0] |= {f"evaluation/gnugo/{name}": x for name, x in MATCH.items()}
    (tmp_path / "metrics.jsonl").write_text("".join(json.dumps(row) + "\n" for row in rows))
    save_config(compose(["experiment=tictactoe"]), tmp_path)

    page = write_report(tmp_path).read_text(encoding="utf-8")
    assert "The agent of learner step 20" not in page
    assert "The newest results are those of step 10. The agent scores 0.75" in page
    assert "No evaluation of these weights" in make_card(tmp_path, 20, licence="MIT")
    assert "75.0%" in make_card(tmp_path, 10, licence="MIT")


def test_elapsed_time_excludes_compiling(tmp_path, monkeypatch):
    now = [0.0]
    monkeypatch.setattr(stopwatch.time, "monotonic", lambda: now[0])
    with MetricsLogger(tmp_path, LoggerConfig(tensorboard=False)) as metrics:
        now[0] = 100.0
        monkeypatch.setattr(_COMPILATIONS, "seconds", _COMPILATIONS.seconds + 70.0)
        assert metrics.write(1, 1)["time/elapsed_seconds"] == pytest.approx(30.0)


def test_training_time_excludes_waiting_for_evaluations():
    rows = [
        {"time/elapsed_seconds": seconds, "time/evaluation_fraction": fraction}
        for seconds, fraction in ((60.0, 0.0), (160.0, 0.9))
    ]
    assert "0:01:10 of training" in facts(rows[-1], None, make_table(rows))
