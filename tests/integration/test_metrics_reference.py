"""Every scalar that a real run writes is explained in docs/metrics.md."""

import pytest

from muzero.metrics import read_rows
from tests.integration.runs import train
from tests.metric_docs import undocumented


@pytest.mark.medium
@pytest.mark.parametrize(
    "overrides",
    [
        (
            "experiment=tictactoe",
            "reanalyze.fresh_fraction=0.8",
            "evaluation.exhaustive=true",
            "gatekeeping.interval=7",
            "gatekeeping.games=4",
        ),
        (
            "experiment=cartpole",
            "learner.consistency_loss_weight=1",
            "network.projection_size=8",
        ),
        ("env=open_spiel", "env.game=dots_and_boxes", "runtime.overlap=true"),
        ("experiment=2048", "network=mlp", "selfplay.segment_length=20"),
        ("experiment=2048", "selfplay.segment_length=20"),
    ],
    ids=["board", "episodes", "repeated turns", "chance codes", "frames"],
)
def test_all_metrics_of_a_run_are_documented(tmp_path, overrides):
    rows = read_rows(train(tmp_path / "run", *overrides) / "metrics.jsonl")
    assert len(rows) >= 2
    for row in rows:
        assert undocumented(row) == []
    names = set().union(*rows)
    assert {"learner/wait_fraction", "learner/behaviour_age", "learner/target_age"} <= names
    assert "replay/samples_per_insert" in names
