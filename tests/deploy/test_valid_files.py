"""The files that an export finally writes are valid, and have been run."""

import json

import numpy as np
import pytest

import muzero
from muzero.deploy import onnx as exporting

onnx = pytest.importorskip("onnx")
onnxruntime = pytest.importorskip("onnxruntime")
pytestmark = pytest.mark.medium

GAME_WITH_PASSES = "env=gym env.id=claims env.factory=tests.train.test_passes:Claims"
SHORT = "env.num_players=2 debug=smoke learner.num_steps=2 evaluation.games=0 logger.progress=none"


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    folder = tmp_path_factory.mktemp("passes") / "run"
    return muzero.train(*f"{GAME_WITH_PASSES} {SHORT}".split(), f"run_dir={folder}")


def test_models_of_a_game_with_passes_are_valid_onnx(run, tmp_path):
    folder = run.export(tmp_path / "onnx", format="onnx").folder
    models = list(folder.glob("*.onnx"))
    assert len(models) == 4
    for path in models:
        onnx.checker.check_model(path, full_check=True)

    policy = json.loads((folder / "agent.json").read_text())["models"]["policy"]
    plain = onnx.load(folder / policy["stacked_file"]).graph.input
    assert all(each.type.tensor_type.HasField("shape") for each in plain)
    inputs = {
        name: np.ones((1, *each["shape"][1:]), each["dtype"])
        for name, each in policy["inputs"].items()
    }
    results = [
        onnxruntime.InferenceSession(folder / policy[key]).run(["latent"], inputs)
        for key in ("file", "stacked_file")
    ]
    np.testing.assert_array_equal(*results)


def test_model_that_is_damaged_after_its_conversion_is_not_written(run, tmp_path, monkeypatch):
    def without_shapes(model, *_):
        proto = onnx.load_from_string(model)
        proto.graph.input[0].type.tensor_type.ClearField("shape")
        return proto.SerializeToString()

    monkeypatch.setattr(exporting, "with_single_frames", without_shapes)
    with pytest.raises(ValueError, match="'shape' of 'type' is required"):
        run.export(tmp_path / "onnx", format="onnx")
    assert not (tmp_path / "onnx").exists()
