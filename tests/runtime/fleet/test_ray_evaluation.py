"""The policy plots of a real fleet's evaluator reach TensorBoard."""

import numpy as np
import pytest

from muzero.metrics import read_rows
from muzero.runtime.assembly.components import Builder
from muzero.runtime.periodic_evaluation.evaluator import PICTURE, make_pictures
from muzero.runtime.players import open_checkpoint
from tests.evaluation.test_pictures import decode
from tests.runtime.fleet.chaos import FLEET, make

pytestmark = [*FLEET, pytest.mark.slow]

EVALUATES = ("evaluation.games=4", "evaluation.exhaustive=false", "learner.num_steps=60")


def test_evaluator_plots_the_weights_that_it_evaluates(tmp_path):
    """Each plot is logged at the learner step of its weights, including the last step."""
    accumulator = pytest.importorskip("tensorboard.backend.event_processing.event_accumulator")
    run_dir = tmp_path / "run"
    settings = ("evaluation.interval=20", "logger.tensorboard=true")
    runtime = make(run_dir, *EVALUATES, *settings, "runtime.checkpoint_interval=20")
    runtime.train()
    reader = accumulator.EventAccumulator(str(run_dir / "tensorboard"))
    reader.Reload()
    assert reader.Tags()["images"] == [PICTURE]
    events = reader.Images(PICTURE)
    rows = read_rows(run_dir / "metrics.jsonl")
    evaluated = {row["evaluation/learner_step"] for row in rows if "evaluation/learner_step" in row}
    assert 60 in evaluated
    assert evaluated <= {event.step for event in events}
    pictures = make_pictures(Builder.of(runtime.config))
    assert pictures is not None
    checkpoint = open_checkpoint(run_dir)
    assert checkpoint.json("state")["saver"]["evaluated_step"] == 60
    last = pictures.draw(checkpoint.tensors("acting"), 60)
    np.testing.assert_array_equal(decode(events[-1].encoded_image_string), last)
